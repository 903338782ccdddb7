// Runs one of the project's commands with the required versions of Node and pnpm. The machine needs only Node 20 or newer and npm.
// Has no dependencies, because it runs before anything is installed.
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { constants, homedir } from 'node:os'
import { dirname, join, delimiter } from 'node:path'
import { isatty } from 'node:tty'
import { fileURLToPath } from 'node:url'

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const tools = join(root, '.tools')
const isWindows = process.platform === 'win32'
const PNPM = '11.28.11'
const NODE_MAJOR = 24
/** Where `npm run setup` installs what some tests need. */
const testCache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'millrace-tests')
const E2E_SUITES = ['processes', 'connectors', 'containers']

const COMMANDS = {
  start: ['packages/cli/src/main.js', 'dev'],
  millrace: ['packages/cli/src/main.js'],
  test: ['scripts/tests/main.ts'],
  check: ['scripts/tests/main.ts'],
  lint: ['scripts/tests/main.ts', '--type-aware'],
  setup: ['scripts/setup/main.ts'],
  shop: ['examples/shop/src/start.ts'],
  'example:revenue': ['packages/sdk/streams/test/example/revenue.ts'],
  'example:word-count': ['packages/sdk/streams/test/example/word-count.ts'],
  'example:fraud': ['packages/sdk/streams/test/example/fraud.ts'],
  e2e: ['test-e2e/src/main.ts'],
  conformance: ['test-e2e/conformance/main.ts'],
  sim: ['packages/verify/sim/src/cli.ts'],
  'sim:ci': ['scripts/tests/seeds.ts'],
  'sim:planted': ['packages/verify/sim/src/planted/cli.ts'],
  'chaos:planted': ['test-e2e/src/faults/chaos-planted/main.ts'],
  hunt: ['scripts/tests/hunt.ts'],
  mutation: ['scripts/mutation/main.ts'],
  bench: ['packages/sdk/client/bench/sdk.ts'],
  'bench:connect': ['test-e2e/src/compat/debezium/bench.ts'],
  'bench:versus': ['test-e2e/src/bench/versus/main.ts'],
  'bench:partitions': ['test-e2e/src/bench/partitions/main.ts'],
  'bench:streams': ['test-e2e/src/bench/nexmark/main.ts'],
  'bench:tls': ['test-e2e/src/bench/tls/main.ts'],
  'pack:packages': ['scripts/pack.ts'],
  version: ['scripts/release/version.ts'],
  format: ['node_modules/oxfmt/bin/oxfmt', '--write', '.'],
}

function say(text) {
  if (!process.env.MILLRACE_QUIET) process.stderr.write(`${text}\n`)
}

/** Runs a program until it exits, and prints the elapsed time in growing intervals. Resolves with true if it succeeded. */
function finished(what, file, args, options) {
  say(`millrace: ${what}`)
  const since = Date.now()
  let repeat
  const repeatAfter = (delayMs) => {
    repeat = setTimeout(() => {
      say(`millrace: ${what}: ${Math.round((Date.now() - since) / 1000)} s`)
      repeatAfter(2 * delayMs)
    }, delayMs)
  }
  repeatAfter(2_000)
  return new Promise((resolve) => {
    const child = spawn(file, args, { cwd: root, ...options })
    const end = (code) => {
      clearTimeout(repeat)
      resolve(code === 0)
    }
    child.on('error', (error) => {
      process.stderr.write(`millrace: cannot run ${file}: ${error.message}\n`)
      end(1)
    })
    child.on('exit', end)
  })
}

function fail(text) {
  process.stderr.write(`${text}\n`)
  process.exit(1)
}

/** The path of Node 24: the running one if it has this version, otherwise the one in .tools. */
function findNode() {
  if (Number(process.versions.node.split('.')[0]) === NODE_MAJOR) return process.execPath
  const own = join(tools, 'node_modules', nodePackage().name, 'bin', nodePackage().binary)
  return existsSync(own) ? own : null
}

/** The names are those that the package `node` installs. Only the one for Apple's processors has "bin" in it. */
function nodePackage() {
  const { platform, arch } = process
  if (isWindows) return { name: `node-win-${arch === 'ia32' ? 'x86' : arch}`, binary: 'node.exe' }
  const prefix = platform === 'darwin' && arch === 'arm64' ? 'node-bin' : 'node'
  return { name: `${prefix}-${platform}-${arch}`, binary: 'node' }
}

function pnpmEntry() {
  const folder = join(tools, 'node_modules', 'pnpm')
  if (!existsSync(join(folder, 'package.json'))) return null
  const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  if (manifest.version !== PNPM) return null
  const bin = typeof manifest.bin === 'string' ? manifest.bin : manifest.bin.pnpm
  return join(folder, bin)
}

async function installTools() {
  const missing = []
  if (findNode() === null) missing.push(`${nodePackage().name}@${NODE_MAJOR}`)
  if (pnpmEntry() === null) missing.push(`pnpm@${PNPM}`)
  if (missing.length === 0) return
  mkdirSync(tools, { recursive: true })
  // On Windows npm is a batch file, which only a shell runs. The shell would split a path at its spaces, so the directory is relative.
  const args = [
    'install',
    '--prefix',
    '.tools',
    '--ignore-scripts',
    '--no-audit',
    '--no-fund',
    '--loglevel',
    'error',
    ...missing,
  ]
  const [npm, ...rest] = isWindows ? [`npm.cmd ${args.join(' ')}`] : ['npm', ...args]
  const done = await finished(`downloading ${missing.join(' and ')} into .tools/ (once)`, npm, rest, {
    stdio: ['ignore', 2, 2],
    shell: isWindows,
  })
  if (!done)
    fail(
      'millrace: npm could not install the tools. Check that this machine can reach the npm registry, then run the command again.',
    )
}

async function installWhenChanged(node) {
  const lockfile = join(root, 'pnpm-lock.yaml')
  const stamp = join(tools, 'installed')
  const hash = createHash('sha256').update(readFileSync(lockfile)).update(process.platform).digest('hex')
  if (existsSync(join(root, 'node_modules')) && existsSync(stamp) && readFileSync(stamp, 'utf8') === hash) return
  const install = [pnpmEntry(), 'install', '--frozen-lockfile', '--reporter', 'append-only']
  const done = await finished('installing the dependencies of the lockfile', node, install, {
    env: environment(node),
    stdio: ['ignore', process.env.MILLRACE_QUIET ? 'ignore' : 2, 2],
  })
  if (!done) fail('millrace: the dependencies could not be installed. See the lines above for the cause.')
  mkdirSync(tools, { recursive: true })
  writeFileSync(stamp, hash)
}

function environment(node) {
  const env = {
    ...process.env,
    PATH: [dirname(node), process.env.PATH ?? '', join(testCache, 'bin')].join(delimiter),
    NODE_COMPILE_CACHE: join(root, '.cache', 'compile'),
  }
  if (!env.KAFKA_LIBS && existsSync(join(testCache, 'kafka'))) env.KAFKA_LIBS = join(testCache, 'kafka')
  delete env.npm_config_prefix
  return env
}

/** `e2e NAME` runs the program in the directory with this name, or a suite of tests. Without a known name it lists them. */
function commandOf(name, args) {
  if (name === 'e2e') {
    const [what, ...options] = args
    const program = readdirSync(join(root, 'test-e2e/src'))
      .map((group) => `test-e2e/src/${group}/${what}/main.ts`)
      .find((path) => existsSync(join(root, path)))
    if (E2E_SUITES.includes(what)) return ['node_modules/vitest/vitest.mjs', 'run', '--project', what, ...options]
    if (program !== undefined) return [program, ...options]
  }
  if (name === 'start' && !args.some((arg) => /^(-n|--nodes(=|$))/.test(arg)))
    return [...COMMANDS.start, '-n', '3', ...args]
  return Object.hasOwn(COMMANDS, name) ? [...COMMANDS[name], ...args] : undefined
}

function runCommand(node, name, args) {
  const command = commandOf(name, args)
  if (command === undefined)
    fail(`millrace: unknown command "${name}". Use one of: ${Object.keys(COMMANDS).join(', ')}.`)
  const [script, ...options] = command
  const child = spawn(node, [join(root, script), ...options], { stdio: 'inherit', env: environment(node) })
  // A terminal sends Ctrl-C to the child too. Any other SIGINT reaches only this process. On Windows all signals come from the console, which
  // sends them to the child too, and `kill` would end it without a clean stop.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'])
    process.on(signal, () => isWindows || (signal === 'SIGINT' && isatty(0)) || child.kill(signal))
  // npm sends signals only to its shell, which exits without forwarding them. Stop the child when the shell has exited.
  const parent = process.ppid
  if (process.env.npm_lifecycle_event !== undefined)
    setInterval(() => process.ppid === parent || child.kill('SIGTERM'), 500).unref()
  child.on('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal]))
}

const [name = 'start', ...args] = process.argv.slice(2)
if (Number(process.versions.node.split('.')[0]) < 20)
  fail(`millrace: Node 20 or newer is required, but this is ${process.versions.node}.`)
await installTools()
const node =
  findNode() ?? fail('millrace: Node 24 is missing in .tools/. Delete that folder and run the command again.')
await installWhenChanged(node)
runCommand(node, name, args)
