// Generates the code that makes an installed package reject unsupported Node versions. The generated code must parse on
// any Node version.

/** The supported form of `engines`: caret ranges followed by an open range, as in `^22.15.0 || >=23.8.0`. */
const RANGE = /^(?:\^\d+\.\d+\.0 \|\| )*>=\d+\.\d+\.0$/

/**
 * Returns the source code of a function that checks a Node version. That function returns an error message, or null if
 * the version is supported.
 */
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

/** Returns the version check that is prepended to each library file. */
export function nodeCheck(engines: string): string {
  return `{ const refusal = (${nodeRefusal(engines)})(process.versions.node); if (refusal) throw new Error(refusal); }`
}
