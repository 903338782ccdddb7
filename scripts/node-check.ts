// The code with which an installed package refuses a version of Node that `engines` does not admit. Every version of Node can read it.

/** Carets for whole majors, then an open end, as in `^22.15.0 || >=23.8.0`. */
const RANGE = /^(?:\^\d+\.\d+\.0 \|\| )*>=\d+\.\d+\.0$/

/** A function that takes a version of Node, and returns the message that refuses it, or null if it is in the range. */
export function nodeRefusal(engines: string): string {
  if (!RANGE.test(engines)) throw new Error(`package.json: engines must have the form of ${RANGE}, not "${engines}"`)
  const oldest = Array.from(engines.matchAll(/(\d+)\.(\d+)\.0/g), ([, major, minor]) => [Number(major), Number(minor)])
  return [
    '(version) => { const [major, minor] = version.split(".").map(Number);',
    `const needed = ${JSON.stringify(oldest)}.find((one) => one[0] >= major);`,
    'if (!needed || (major === needed[0] && minor >= needed[1])) return null;',
    'return "Millrace needs Node " + needed.join(".") + " or newer, and this is Node " + version + "."; }',
  ].join(' ')
}

/** The beginning of each file of a library. */
export function nodeCheck(engines: string): string {
  return `{ const refusal = (${nodeRefusal(engines)})(process.versions.node); if (refusal) throw new Error(refusal); }`
}
