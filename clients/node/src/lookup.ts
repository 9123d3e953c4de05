import { lookup } from "node:dns";
import type { LookupFunction } from "node:net";

/** Returns a lookup of one name that puts those addresses first that have not been first for the longest time. */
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
