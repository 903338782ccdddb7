// Checks three rules:
// - Dependencies between packages follow the layering, in every package.json and every import.
// - Packages that receive time, randomness and I/O as parameters do not access them directly.
// - Source files stay within the length limit.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { findStaleCopies } from './release/version-copies.ts'
import {
  exportedPackages,
  libraryExport,
  libraryTypes,
  type Package,
  readManifest,
  ROOT,
  workspaceName,
  workspacePackages,
} from './workspace.ts'

/**
 * The package groups, which are the directories of `packages/`. A group may import only from itself and from groups
 * earlier in this list.
 */
const GROUPS = ['core', 'cluster', 'sdk', 'services', 'connect', 'node', 'verify', 'cli']
/** The groups that may import only from themselves and `core`, so that the SDK never contains a broker. */
const ONLY_CORE = ['cluster', 'sdk']
/** The directories of `test-e2e/src`. Each may import only from itself and from directories earlier in this list. */
const E2E_GROUPS = ['harness', 'faults', 'compat', 'bench', 'features']
/**
 * The unexported modules that end-to-end programs may import: test tools, process hooks and the classes that the
 * `scale` benchmark measures.
 */
const E2E_INTERNALS =
  /\/(?:sim\/src\/planted\/.*|testing\/src\/ports|base\/src\/(?:\w+\/)?limits|controller\/src\/index|controller-link\/(?:membership|controller-session))\.ts$/

/**
 * A deep import that the simulator is allowed to use. The simulator needs the random programs from the streams tests,
 * but the published streams package must not export test code.
 */
const STREAMS_MODEL = '/sdk/streams/test/model/index.ts'
/** The same for the KafkaJS replacement, whose published layout must be that of kafkajs. */
const SIMULATED_KAFKAJS = '/sdk/kafkajs/test/simulated.ts'

const CORE = ['base', 'settings', 'codec', 'records', 'protocol', 'rpc', 'security']
const MACHINES = ['raft', 'metadata', 'replication', 'groups', 'transactions', 'share']
const NODE = [...CORE, ...MACHINES, 'storage', 'tiering', 'runtime', 'controller', 'broker', 'kafka-api']

const MAY_IMPORT: Record<string, readonly string[]> = {
  base: [],
  settings: ['base'],
  codec: ['base'],
  records: ['base', 'codec'],
  protocol: ['base', 'codec'],
  rpc: ['base', 'codec'],
  security: ['base', 'settings'],
  raft: ['base', 'codec'],
  metadata: ['base', 'settings', 'codec', 'security'],
  replication: ['base', 'codec'],
  groups: ['base', 'codec'],
  transactions: ['base', 'codec'],
  share: ['base', 'codec'],
  storage: ['base', 'records', 'rpc'],
  tiering: ['base', 'codec', 'records', 'metadata'],
  runtime: ['base', 'records', 'rpc', 'certificates', 's3'],
  controller: ['base', 'settings', 'codec', 'protocol', 'rpc', 'security', 'raft', 'metadata'],
  broker: [...CORE, 'metadata', 'replication', 'groups', 'transactions', 'share', 'storage', 'tiering'],
  'kafka-api': [...CORE, 'metadata', 'groups', 'storage', 'transactions', 'broker'],
  restore: [...CORE, 'metadata', 'storage', 'controller', 'groups', 'tiering', 'broker', 'kafka-api', 'client'],
  server: [
    ...NODE,
    'restore',
    'client',
    'registry',
    'registry-server',
    'diagnostics',
    'console',
    'migration',
    'scheduler',
  ],
  certificates: ['base'],
  http: ['base'],
  s3: ['base'],
  client: ['base', 'codec', 'records', 'protocol', 'security', 'certificates'],
  kafkajs: ['client', 'base'],
  streams: ['client', 'base'],
  'streams-s3': ['streams', 's3'],
  demo: ['client', 'streams'],
  'http-auth': ['client', 'base'],
  connect: ['client', 'registry', 'schema-model', 'http-auth', 'base'],
  cdc: ['connect', 'base'],
  'connect-postgres': ['cdc', 'connect', 'base'],
  'connect-mysql': ['cdc', 'connect', 'base'],
  'connect-jdbc': ['connect', 'base'],
  'connect-s3': ['connect', 'registry', 's3', 'base'],
  'connect-elasticsearch': ['connect', 'http', 'base'],
  'test-servers': ['testing'],
  'schema-model': ['base'],
  registry: ['client', 'schema-model', 'http', 'base'],
  'registry-server': ['base', 'client', 'registry', 'schema-model', 'security', 'http-auth'],
  operations: ['client', 'registry', 'registry-server', 'streams', 'settings', 'http', 'base'],
  diagnostics: ['client', 'operations', 'base'],
  migration: ['client', 'records', 'settings', 'base'],
  scheduler: ['client', 'records', 'base'],
  console: [
    'client',
    'scheduler',
    'settings',
    'migration',
    'operations',
    'registry',
    'registry-server',
    'diagnostics',
    'query',
    'http-auth',
    'base',
  ],
  query: ['client', 'registry', 'settings', 'base'],
  'history-checker': ['base'],
  'sim-world': ['base', 'records', 'runtime', 'history-checker'],
  chaos: ['base', 'runtime', 'client', 'history-checker', 'testing'],
  testing: [
    ...NODE,
    'server',
    'client',
    'operations',
    'certificates',
    'registry',
    'registry-server',
    'diagnostics',
    'console',
  ],
  sim: [...NODE, 'server', 'client', 'migration', 'scheduler', 'operations', 'testing', 'history-checker', 'sim-world'],
  cli: [
    ...NODE,
    'server',
    'client',
    'operations',
    'diagnostics',
    'testing',
    'chaos',
    'connect',
    'query',
    'console',
    'demo',
    'streams',
    'migration',
    'scheduler',
    'registry',
    'registry-server',
    'http',
    'http-auth',
    'certificates',
  ],
}

/** Packages that compile without Node's types, so that they cannot use clocks, sockets or files. */
const PURE = [
  'base',
  'settings',
  'codec',
  'security',
  'raft',
  'metadata',
  'replication',
  'groups',
  'transactions',
  'history-checker',
]
/** Packages that receive time and randomness only as parameters. */
const TIMELESS = [...PURE, 'records', 'protocol', 'rpc', 'storage', 'tiering', 'controller', 'broker', 'kafka-api']
const FORBIDDEN =
  /\bDate\.now\(|\bnew Date\(\)|\bMath\.random\(|\bsetTimeout\(|\bsetInterval\(|\bsetImmediate\(|\bprocess\.nextTick\(|\bqueueMicrotask\(|\bperformance\.now\(|\bprocess\.hrtime/

/**
 * The maximum length of a source file. Comments do not count, so that nobody shortens an explanation to meet the limit.
 */
const MAX_LINES = 400
const MAX_WIDTH = 120
const COMMENT_LINE = /^\s*(\/\/|\/\*|\*( |\/|$))/
/** The source files that may exceed the length limit, each with the reason why it is not split. */
const LONG_FILES: Readonly<Record<string, string>> = {
  'packages/verify/sim/src/run/simulation.ts': 'the phases of one run, in their order',
  'packages/cluster/storage/src/segment/segment.ts':
    'owns the size and the index of a segment, which must change together',
  'packages/cluster/broker/src/replicas/replica.ts':
    'the only place that steps the state machine of a partition and applies its outputs, in an order that matters',
}

/**
 * The directories under `packages/` that still have import cycles. Cycles are forbidden elsewhere, even for type
 * imports. Do not add to this list.
 */
const CYCLIC_DIRECTORIES = ['verify/sim-world/src/network', 'verify/sim/src/cores/raft', 'verify/sim/src/invariants']

const RELATIVE_IMPORT = /(?:from|^import)\s*'(\.[^']+)'/gm

const packages = workspacePackages(ROOT)
const problems: string[] = []
const cyclic = new Set<string>()

function filesUnder(directory: string): string[] {
  if (!existsSync(directory)) return []
  return readdirSync(directory).flatMap((name) => {
    const path = join(directory, name)
    if (name === 'node_modules' || name === 'dist' || name.startsWith('.')) return []
    if (statSync(path).isDirectory()) return filesUnder(path)
    return /\.[mc]?ts$/.test(name) ? [path] : []
  })
}

function checkManifest(name: string, { directory, manifest }: Package, allowed: readonly string[]): void {
  if (manifest.name !== `@millrace/${name}`)
    problems.push(`${directory}/package.json: the name must be @millrace/${name}`)
  for (const dependency of Object.keys(manifest.dependencies ?? {})) {
    const local = workspaceName(dependency)
    if (local !== null && !allowed.includes(local))
      problems.push(`${directory}/package.json: ${name} may not depend on ${local}`)
  }
}

/**
 * Checks that the root package.json, which is the manifest of `millrace`, lists the dependencies of every package that
 * `millrace` bundles. The connectors and streams-s3 are not bundled: they need large libraries, so users install them
 * separately.
 */
function checkRoot(): void {
  const root = readManifest(ROOT)
  const { engines, exports = {}, typesVersions, dependencies = {} } = root
  const check = (what: string, found: unknown, expected: unknown): void => {
    if (JSON.stringify(found) !== JSON.stringify(expected)) problems.push(`${what} must be ${JSON.stringify(expected)}`)
  }
  for (const [name, { directory, manifest }] of packages) {
    if (manifest.private === true) continue
    check(`${directory}/package.json: engines`, manifest.engines, engines)
    if (name === 'kafkajs' || /^(connect|streams)-/.test(name)) continue
    check(`package.json: "./${name}" in exports`, exports[`./${name}`], libraryExport(name))
    check(`package.json: "${name}" in typesVersions`, typesVersions?.['*'][name], libraryTypes(name))
  }
  const needed = new Set<string>()
  const inside = new Set(exportedPackages(root))
  for (const name of inside)
    for (const [dependency, range] of Object.entries(packages.get(name)?.manifest.dependencies ?? {})) {
      const local = workspaceName(dependency)
      // The dependencies of `s3` are bundled at build time, so they are dev dependencies.
      const field = name === 's3' ? 'devDependencies' : 'dependencies'
      if (local !== null) inside.add(local)
      else if (field === 'dependencies') needed.add(dependency)
      if (local === null && root[field]?.[dependency] !== range)
        problems.push(`package.json: ${field} must have "${dependency}": "${range}", as ${name} has`)
    }
  for (const name of Object.keys(dependencies))
    if (!needed.has(name)) problems.push(`package.json: no package needs the dependency ${name}`)
}

function checkImports(name: string, allowed: readonly string[], path: string): void {
  const text = readFileSync(path, 'utf8')
  const where = relative(ROOT, path)
  for (const [, specifier = ''] of text.matchAll(/(?:from|import)\s*\(?\s*['"]([^'"]+)['"]/g)) {
    const local = workspaceName(specifier)
    if (local !== null && !allowed.includes(local)) problems.push(`${where}: ${name} may not import ${local}`)
    const isModel = /^@millrace\/[^/]+\/model$/.test(specifier) && name === 'sim'
    // Allow importing these subpaths directly. Importing the whole package would make a Connect worker, console or
    // registry load libraries that only a node needs.
    const isLight = /^@millrace\/(runtime\/(logger|cgroup|basic-world)|server\/services)$/.test(specifier)
    if (/^@millrace\/[^/]+\/(?!internal$)./.test(specifier) && !isModel && !isLight)
      problems.push(`${where}: import the package itself, not its file ${specifier}`)
    if (specifier.startsWith('node:') && PURE.includes(name))
      problems.push(`${where}: ${name} is pure and may not import ${specifier}`)
    if (name === 'sim' && [STREAMS_MODEL, SIMULATED_KAFKAJS].some((path) => specifier.endsWith(path))) continue
    if (specifier.startsWith('.') && relative(sourceOf(name), join(dirname(path), specifier)).startsWith('..'))
      problems.push(`${where}: ${specifier} is outside of the package`)
  }
  if (!TIMELESS.includes(name)) return
  text.split('\n').forEach((line, at) => {
    if (!/^\s*(\/\/|\*|\/\*)/.test(line) && FORBIDDEN.test(line))
      problems.push(`${where}:${at + 1}: use the time and randomness of World instead of: ${line.trim()}`)
  })
}

function sourceOf(name: string): string {
  return join(ROOT, packages.get(name)?.directory ?? '', 'src')
}

function groupOf(name: string): string {
  return packages.get(name)?.directory.split('/')[1] ?? ''
}

function checkGroup(name: string, allowed: readonly string[]): void {
  const group = groupOf(name)
  if (!GROUPS.includes(group)) problems.push(`packages/${group}: missing in GROUPS of scripts/layers.ts`)
  const below = ONLY_CORE.includes(group) ? ['core'] : GROUPS.slice(0, GROUPS.indexOf(group))
  if (reachableFrom(name, new Map(Object.entries(MAY_IMPORT))).has(name))
    problems.push(`scripts/layers.ts: ${name} is part of a cycle in MAY_IMPORT`)
  for (const other of allowed)
    if (!packages.has(other)) problems.push(`scripts/layers.ts: ${name} may import ${other}, which does not exist`)
    else if (![group, ...below].includes(groupOf(other)))
      problems.push(`scripts/layers.ts: ${name} in ${group} may not import ${other} in ${groupOf(other)}`)
}

/** Maps each file under a directory to the files that it imports by relative path. */
function importsUnder(directory: string): ReadonlyMap<string, readonly string[]> {
  const importsOf = (path: string): string[] =>
    Array.from(readFileSync(path, 'utf8').matchAll(RELATIVE_IMPORT), ([, file = '']) => join(dirname(path), file))
  return new Map(filesUnder(directory).map((path) => [path, importsOf(path)]))
}

function pathFromRoot(path: string): string {
  return relative(ROOT, path).replaceAll(sep, '/')
}

function checkLength(where: string, source: string): void {
  const lines = source.split('\n').filter((line) => !COMMENT_LINE.test(line)).length - 1
  if (lines > MAX_LINES && !(where in LONG_FILES))
    problems.push(
      `${where}: ${lines} lines without comments. Split it by concept to at most ${MAX_LINES}, or add it with a reason to LONG_FILES of scripts/layers.ts`,
    )
  if (lines <= MAX_LINES && where in LONG_FILES)
    problems.push(`${where}: remove it from LONG_FILES of scripts/layers.ts`)
}

/**
 * Checks the width of comments, which the formatter does not wrap. Lint directives are exempt, because they must stay
 * on one line.
 */
function checkCommentWidth(where: string, source: string): void {
  for (const [index, line] of source.split('\n').entries())
    if (line.length > MAX_WIDTH && COMMENT_LINE.test(line) && !line.includes('oxlint-disable'))
      problems.push(`${where}:${index + 1}: the comment is too wide. Wrap it at ${MAX_WIDTH} columns`)
}

function checkFiles(directory: string): void {
  const imports = importsUnder(directory)
  for (const path of imports.keys()) {
    const source = readFileSync(path, 'utf8')
    checkLength(pathFromRoot(path), source)
    checkCommentWidth(pathFromRoot(path), source)
  }
  checkCycles(imports)
}

/** Checks that end-to-end programs import only a package's exports or its test fixtures. */
function checkEndToEnd(): void {
  const directory = join(ROOT, 'test-e2e', 'src')
  const rankOf = (path: string): number => E2E_GROUPS.indexOf(relative(directory, path).split(sep)[0] ?? '')
  for (const [path, files] of importsUnder(directory)) {
    const where = pathFromRoot(path)
    if (rankOf(path) < 0 && path !== join(directory, 'main.ts'))
      problems.push(`${where}: move it into one of ${E2E_GROUPS.join(', ')}`)
    for (const file of files)
      if (rankOf(file) > rankOf(path))
        problems.push(`${where}: may not import ${pathFromRoot(file)}, which is in a later group`)
      else if (/^packages\/.*\/src\//.test(pathFromRoot(file)) && !E2E_INTERNALS.test(pathFromRoot(file)))
        problems.push(`${where}: import the package itself, not its file ${pathFromRoot(file)}`)
  }
  checkFiles(directory)
}

/** Checks that the example shop imports only its own files and published packages, as a user's code would. */
function checkShop(): void {
  const directory = join(ROOT, 'examples', 'shop')
  const { dependencies = {} } = readManifest(directory)
  for (const name of Object.keys(dependencies))
    if (packages.get(workspaceName(name) ?? '')?.manifest.private === true)
      problems.push(`examples/shop/package.json: ${name} is not published`)
  for (const path of filesUnder(directory))
    for (const [, specifier = ''] of readFileSync(path, 'utf8').matchAll(/from\s*'([^']+)'/g)) {
      const isOwn = specifier.startsWith('.') && join(dirname(path), specifier).startsWith(directory + sep)
      if (!isOwn && !specifier.startsWith('node:') && !Object.hasOwn(dependencies, specifier))
        problems.push(`${pathFromRoot(path)}: ${specifier} is neither a file of the shop nor in its dependencies`)
    }
  checkFiles(directory)
}

function checkCycles(imports: ReadonlyMap<string, readonly string[]>): void {
  const reachable = new Map(Array.from(imports.keys(), (path) => [path, reachableFrom(path, imports)]))
  for (const [path, files] of imports) {
    const directory = pathFromRoot(dirname(path)).replace('packages/', '')
    for (const file of files.filter((each) => reachable.get(each)?.has(path)))
      if (dirname(path) === dirname(file) && CYCLIC_DIRECTORIES.includes(directory)) cyclic.add(directory)
      else problems.push(`${pathFromRoot(path)}: the import of ${pathFromRoot(file)} is part of a cycle`)
  }
}

function reachableFrom(start: string, imports: ReadonlyMap<string, readonly string[]>): ReadonlySet<string> {
  const found = new Set<string>()
  const open = [start]
  for (let path = open.pop(); path !== undefined; path = open.pop())
    for (const next of imports.get(path) ?? [])
      if (!found.has(next)) {
        found.add(next)
        open.push(next)
      }
  return found
}

for (const [name, one] of packages) {
  const allowed = MAY_IMPORT[name]
  if (allowed === undefined) {
    problems.push(`${one.directory}: missing in MAY_IMPORT of scripts/layers.ts`)
    continue
  }
  checkGroup(name, allowed)
  checkManifest(name, one, allowed)
  for (const path of filesUnder(sourceOf(name))) checkImports(name, allowed, path)
  checkFiles(sourceOf(name))
}
checkEndToEnd()
checkShop()
checkRoot()
for (const path of findStaleCopies(ROOT).keys())
  problems.push(`${path}: the version differs from that in package.json. Correct it with: npm run version`)
for (const directory of CYCLIC_DIRECTORIES)
  if (!cyclic.has(directory)) problems.push(`scripts/layers.ts: remove ${directory} from CYCLIC_DIRECTORIES`)

for (const problem of problems) process.stdout.write(`${problem}\n`)
process.stdout.write(
  problems.length === 0 ? 'layers: all dependencies are allowed\n' : `layers: ${problems.length} problems\n`,
)
process.exitCode = problems.length === 0 ? 0 : 1
