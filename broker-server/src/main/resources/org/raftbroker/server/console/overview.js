// The overview page: nodes, shards and cluster-wide activity.

import {get} from "./api.js";
import {Chart} from "./chart.js";
import {el, LiveTable, setText, show} from "./dom.js";
import {brief, bytes, clock, count, latency, moment, plural, span} from "./format.js";
import {lacksWorker} from "./groups.js";
import {sum} from "./history.js";
import {answersOf, consoleOf, silenceOf, stateOf} from "./members.js";

const GROUPS_PERIOD_MILLIS = 5000;
const MAX_GROUPS = 1000;

export class Overview {
  constructor() {
    this.tiles = new Map();
    const tiles = el("dl", {class: "tiles"},
      ["Nodes", "Shards", "Published", "Delivered", "Publish p99", "Subscriptions", "Groups", "Archive backlog"].map((name) => this.tile(name)));
    this.charts = [
      new Chart("Messages per second", [
        {name: "published", of: (point) => point.published},
        {name: "delivered", of: (point) => point.delivered},
        {name: "fetched", of: (point) => point.fetched},
      ], {format: brief, least: 10}),
      new Chart("Publish latency", [
        {name: "p50", of: (point) => point.p50},
        {name: "p99", of: (point) => point.p99},
        {name: "fetch p99", of: (point) => point.fetchP99},
      ], {format: latency, least: 0.004}),
      new Chart("Bytes per second", [
        {name: "published", of: (point) => point.publishedBytes},
        {name: "delivered", of: (point) => point.deliveredBytes},
      ], {format: bytes, unitOf: (value) => 1024 ** Math.floor(Math.log2(value) / 10), least: 1024}),
    ];
    this.nodes = new LiveTable("Nodes", [
      {name: "Node", cell: (row) => ({text: row.member.id, kind: row.own ? "strong own" : "strong", title: row.own ? "the node that serves this page" : undefined})},
      {name: "State", cell: (row) => pills(row)},
      {name: "Leads", cell: (row) => plural(row.leads, "shard")},
      {name: "Stores", cell: (row) => plural(row.replicas, "shard")},
      {name: "Subscriptions", cell: (row) => (row.answer ? count(row.answer.subscriptions) : "–")},
      {name: "Version", cell: (row) => row.version || "–"},
      {name: "gRPC address", cell: (row) => ({text: row.member.grpcAddress, kind: "code"})},
      {name: "Console", cell: (row) => (row.own ? "this one" : row.member.state !== "UP" ? "–" : {text: "open", href: consoleOf(row.member), title: `console of ${row.member.id}`})},
    ], (row) => row.member.id, "This node does not know any members.");
    this.shards = new LiveTable("Shards", [
      {name: "Shard", cell: (row) => ({text: String(row.shard), kind: "strong"})},
      {name: "Leader", cell: (row) => leader(row)},
      {name: "Replicas", prose: true, cell: (row) => row.replicas.map((member) => ({text: member.id, kind: `chip ${member.kind}`, title: `${member.id} is ${member.state}`}))},
      {name: "This node", cell: (row) => here(row)},
      {name: "Subjects", number: true, cell: (row) => (row.newest ? count(row.newest.subjects) : "–")},
      {name: "Size", number: true, cell: (row) => (row.newest ? bytes(row.newest.storeBytes) : "–")},
      {name: "To archive", number: true, cell: (row) => (row.newest ? archiveBacklog(row.newest) : "–")},
    ], (row) => row.shard, "This node does not know any shards yet.");
    this.events = el("ol", {class: "events"});
    this.silence = el("p", {class: "problem", role: "status", hidden: true});
    this.problems = el("div", {id: "problems", class: "problem", role: "status", hidden: true});
    this.noReplica = el("p", {id: "no-replica", class: "hint", hidden: true});
    this.catchUps = el("p", {id: "catch-ups", class: "hint", hidden: true});
    this.level = el("p", {class: "hint"});
    this.about = el("p", {class: "hint"});
    this.element = el("div", {},
      el("h1", {class: "unseen"}, "Overview"),
      this.silence, this.problems, tiles,
      el("div", {class: "charts"}, this.charts.map((chart) => chart.element)),
      el("section", {class: "card", "aria-labelledby": "nodes-title"}, el("h2", {id: "nodes-title"}, "Nodes"), this.nodes.element, this.noReplica, this.level),
      el("section", {class: "card", "aria-labelledby": "shards-title"}, el("h2", {id: "shards-title"}, "Shards"), this.shards.element, this.catchUps),
      el("section", {class: "card", "aria-labelledby": "events-title"}, el("h2", {id: "events-title"}, "Recent changes"), this.events),
      this.about);
    this.countGroups();
  }

  async countGroups() {
    try {
      const {groups, nextPageToken} = await get("groups", {pageSize: MAX_GROUPS});
      const letters = sum(groups, (group) => group.deadLetters);
      const alone = groups.filter(lacksWorker).length;
      const notes = [`${count(sum(groups, (group) => group.backlog))} waiting`, letters && plural(letters, "dead letter"), alone && `${plural(alone, "group")} without a worker`];
      this.set("Groups", count(groups.length) + (nextPageToken ? "+" : ""), notes.filter((note) => note).join(", "), letters || alone ? "warn" : "");
    } catch {
      this.set("Groups", "–", "no response");
    }
    if (!this.closed) this.timer = setTimeout(() => this.countGroups(), GROUPS_PERIOD_MILLIS);
  }

  close() {
    this.closed = true;
    clearTimeout(this.timer);
  }

  tile(name) {
    const value = el("dd", {}, "–");
    const note = el("dd", {class: "note"});
    const tile = el("div", {class: "tile"}, el("dt", {}, name), value, note);
    this.tiles.set(name, {tile, value, note});
    return tile;
  }

  set(name, value, note = "", kind = "") {
    const tile = this.tiles.get(name);
    setText(tile.value, value);
    setText(tile.note, note);
    tile.tile.className = `tile ${kind}`;
  }

  update({overview, history, events}) {
    for (const chart of this.charts) chart.update(history.points);
    this.showEvents(events);
    if (overview === null) return;
    const {node, cluster} = overview;
    const now = history.now();
    const nodes = answersOf(overview.nodes);
    const shards = shardsOf(node, nodes, cluster);
    const up = node.members.filter((member) => member.state === "UP").length;
    const expected = node.members.filter((member) => member.state !== "LEFT").length;
    const led = shards.filter((shard) => shard.leader).length;
    const unknown = shards.length - led;
    const messages = sum(shards, (shard) => shard.newest?.archiveBacklogMessages ?? 0);
    const size = sum(shards, (shard) => shard.newest?.archiveBacklogBytes ?? 0);
    const silence = silenceOf(overview.nodes);
    setText(this.silence, silence);
    show(this.silence, silence !== "");
    setText(this.problems, overview.problems.join("\n"));
    show(this.problems, overview.problems.length > 0);
    this.set("Nodes", `${up} of ${expected}`, up < expected ? "not all are up" : "all are up", up < expected ? "bad" : "good");
    this.set("Shards", `${led} of ${shards.length}`, unknown ? "some have no leader" : "all have a leader", unknown ? "bad" : "good");
    this.set("Published", now.published === undefined ? "–" : `${brief(now.published)}/s`, now.errors ? `${brief(now.errors)}/s rejected` : "cluster-wide", now.errors ? "warn" : "");
    this.set("Publish p99", now.p99 === undefined ? "–" : latency(now.p99), now.p99 === undefined ? "no publishes now" : `p50 ${latency(now.p50)}`);
    this.set("Subscriptions", count(sum(nodes, (each) => each.subscriptions)));
    this.set("Delivered", now.delivered === undefined ? "–" : `${brief(now.delivered)}/s`, "to subscriptions and workers");
    this.set("Archive backlog", bytes(size), messages ? `${plural(messages, "message")} to archive` : "nothing to archive");
    this.nodes.update(node.members.map((member) => ({
      member,
      answer: overview.nodes[member.id],
      own: member.id === node.nodeId,
      place: cluster.members.find((other) => other.id === member.id)?.state,
      version: cluster.members.find((other) => other.id === member.id)?.version,
      leads: shards.filter((shard) => shard.leader === member.id).length,
      replicas: shards.filter((shard) => shard.replicas.some((other) => other.id === member.id)).length,
    })));
    const empty = nodes.filter((each) => each.noReplicaReason).map((each) => `${each.nodeId} has no replica: ${each.noReplicaReason}.`);
    setText(this.noReplica, empty.sort().join("\n"));
    show(this.noReplica, empty.length > 0);
    setText(this.level, levelOf(cluster));
    this.shards.update(shards);
    const catchUps = nodes.flatMap((each) => each.replicas.filter((replica) => replica.catchUp).map((replica) => catchUpOf(each.nodeId, replica)));
    setText(this.catchUps, catchUps.sort().join("\n"));
    show(this.catchUps, catchUps.length > 0);
    setText(this.about, `RaftBroker ${node.version}. ${node.nodeId} has been running for ${span(Date.now() - Number(node.startedAtMillis))}.`
      + (cluster.paused ? " Automatic rebalancing is paused." : ""));
  }

  showEvents(events) {
    if (this.events.dataset.count === String(events.length) + (events[0]?.at ?? "")) return;
    this.events.dataset.count = String(events.length) + (events[0]?.at ?? "");
    this.events.replaceChildren(...(events.length ? events : [{text: "Nothing has changed since you opened this page."}]).map((event) =>
      el("li", {class: event.kind || null}, event.at ? el("time", {}, clock(event.at)) : null, event.text)));
  }
}

function catchUpOf(nodeId, {shard, catchUp: {kind, receivedBytes, remainingBytes, bytesPerSecond, remainingSeconds}}) {
  const progress = `${bytes(receivedBytes)} of ${bytes(Number(receivedBytes) + Number(remainingBytes))} at ${bytes(bytesPerSecond)}/s`;
  const left = Number(remainingSeconds) < 0 ? "not gaining on the leader" : `${span(Number(remainingSeconds) * 1000)} left`;
  return `${nodeId} is catching up in shard ${shard}: ${kind.toLowerCase()}, ${progress}, ${left}.`;
}

/** Returns the cluster's feature level, and whether a rollback is possible. */
function levelOf({version, level, targetLevel, finalizeAtMillis, members}) {
  if (!Number(version)) return "This node does not know the feature level yet.";
  if (targetLevel > level) return `Feature level ${level}, upgrading to ${targetLevel}. A rollback is no longer possible.`;
  const highest = Math.max(...members.map((member) => member.supportedLevel));
  if (highest <= level) return `Feature level ${level}.`;
  const behind = members.filter((member) => member.supportedLevel < highest).map((member) => member.id);
  const until = Number(finalizeAtMillis) ? moment(finalizeAtMillis) : "the upgrade is finalized";
  return `Feature level ${level}. All nodes ${behind.length ? `but ${behind.join(", ")} ` : ""}support level ${highest}. A rollback is possible until ${until}.`;
}

/**
 * Returns, for each shard, its replicas in the cluster map, its leader, its most up-to-date replica and the local
 * replica.
 */
function shardsOf(node, nodes, cluster) {
  const oldestFirst = nodes.flatMap((each) => each.replicas).sort((a, b) => a.term - b.term || (a.role === "LEADER") - (b.role === "LEADER"));
  const newest = new Map(oldestFirst.map((replica) => [replica.shard, replica]));
  const members = new Map(node.members.map((member) => [member.id, member]));
  const replicas = new Map(node.replicas.map((replica) => [replica.shard, replica]));
  const numbers = new Set([...cluster.shards.map((shard) => shard.shard), ...replicas.keys()]);
  return [...numbers].sort((a, b) => a - b).map((shard) => ({
    shard,
    here: replicas.get(shard),
    newest: newest.get(shard),
    leader: newest.get(shard)?.leaderId,
    moving: cluster.misplaced.includes(shard),
    replicas: (cluster.shards.find((other) => other.shard === shard)?.replicas ?? []).map((id) => {
      const member = members.get(id);
      return {id, state: member ? stateOf(member) : "not known", kind: member?.state === "UP" ? "good" : "bad"};
    }),
  }));
}

function pills({member, place}) {
  const pills = [{text: stateOf(member), kind: `pill ${member.state === "UP" ? "good" : member.state === "LEFT" ? "" : "bad"}`}];
  if (place && place !== "ACTIVE") pills.push({text: place.toLowerCase(), kind: "pill warn"});
  return pills;
}

function leader(row) {
  const gone = row.replicas.find((member) => member.id === row.leader && member.kind === "bad");
  if (gone) return {text: row.leader, kind: "pill bad", title: `the last known leader; ${gone.id} is ${gone.state}`};
  if (row.leader) return {text: row.leader, kind: "strong"};
  return {text: "none", kind: "pill bad"};
}

function here(row) {
  if (!row.here) return {text: "no replica", kind: "faint"};
  const role = row.here.role.toLowerCase();
  if (row.here.problem) return {text: "out of service", kind: "pill bad", title: row.here.problem};
  return row.moving ? [{text: role}, {text: "moving", kind: "pill warn"}] : role;
}

function archiveBacklog(replica) {
  const messages = Number(replica.archiveBacklogMessages);
  return messages ? `${plural(messages, "message")} (${bytes(replica.archiveBacklogBytes)})` : "nothing";
}
