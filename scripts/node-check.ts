// The code with which an installed package refuses a version of Node that `engines` does not admit. Every version of Node can read it.

/** Carets for whole majors, then an open end, as in `^22.15.0 || >=23.8.0`. */
const RANGE = /^(?:\^\d+\.\d+\.0 \|\| )*>=\d+\.\d+\.0$/

/** Runs `refuse` on a version outside the range. It finds the text for the user in `message`. */
function check(engines: string, refuse: string): string {
  if (!RANGE.test(engines)) throw new Error(`package.json: engines must have the form of ${RANGE}, not "${engines}"`)
  const oldest = Array.from(engines.matchAll(/(\d+)\.(\d+)\.0/g), ([, major, minor]) => [Number(major), Number(minor)])
  return [
    '{ const [major, minor] = process.versions.node.split(".").map(Number);',
    `const needed = ${JSON.stringify(oldest)}.find((one) => one[0] >= major);`,
    'if (needed && (major < needed[0] || minor < needed[1])) {',
    'const message = "Millrace needs Node " + needed.join(".") + " or newer, and this is Node " + process.versions.node + ".";',
    `${refuse} } }`,
  ].join(' ')
}

/** The beginning of each file of a library. */
export function nodeCheck(engines: string): string {
  return check(engines, 'throw new Error(message);')
}

/** The command `millrace`. */
export function launcher(engines: string): string {
  const fix = 'Install a newer one from https://nodejs.org, or with your version manager: nvm install 24'
  const refuse = `console.error(message); console.error("${fix}"); process.exit(1);`
  // `main.js` does the same, but too late for Node 22, which starts the thread pool to read that file.
  const sizePool = `if (process.argv[2] === "server" && !process.env.UV_THREADPOOL_SIZE) process.env.UV_THREADPOOL_SIZE = "54";`
  return `#!/usr/bin/env node\n${check(engines, refuse)}\n${sizePool}\nvoid import("./main.js")\n`
}
