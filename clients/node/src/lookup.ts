import { lookup } from "node:dns";
import type { LookupFunction } from "node:net";

/**
 * Returns a DNS lookup function that rotates through a host name's addresses. Each lookup starts
 * with the address that was least recently listed first.
 */
export function rotatingLookup(): LookupFunction {
  let used: string[] = [];
  return (name, options, callback) =>
    lookup(name, { ...options, all: true }, (error, found) => {
      if (error !== null) {
        return callback(error, []);
      }
      found.sort((a, b) => used.indexOf(a.address) - used.indexOf(b.address));
      const { address, family } = found[0]!;
      used = [...used.filter((other) => other !== address), address].slice(-found.length);
      return options.all ? callback(null, found) : callback(null, address, family);
    });
}
