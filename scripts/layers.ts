// Checks the dependencies between packages, in every package.json and every import. Also checks that packages
// which receive time, randomness and input/output as parameters do not use them directly.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import {
  exportedFolders,
  libraryExport,
  libraryTypes,
  type Manifest,
  readManifest,
  ROOT,
  workspaceFolder,
  workspaceManifests,
} from './workspace.ts'

const CORE = ['base', 'settings', 'schema', 'records', 'protocol', 'rpc', 'security']
const MACHINES = ['raft', 'metadata', 'replication', 'groups', 'transactions']
const NODE = [...CORE, ...MACHINES, 'storage', 'host', 'controller', 'broker', 'listener']

const MAY_IMPORT: Record<string, readonly string[]> = {
  base: [],
  settings: ['base'],
  schema: ['base'],
  records: ['base', 'schema'],
  protocol: ['base', 'schema'],
  rpc: ['base', 'schema'],
  security: ['base', 'settings'],
  raft: ['base', 'schema'],
  metadata: ['base', 'settings', 'schema', 'security'],
  replication: ['base', 'schema'],
  groups: ['base', 'schema'],
  transactions: ['base', 'schema'],
  storage: ['base', 'records', 'rpc'],
  host: ['base', 'records', 'rpc', 'certificates'],
  controller: ['base', 'settings', 'schema', 'protocol', 'rpc', 'security', 'raft', 'metadata'],
  broker: [...CORE, 'metadata', 'replication', 'groups', 'transactions', 'storage'],
  listener: [...CORE, 'metadata', 'groups', 'storage', 'transactions', 'broker'],
  server: [...NODE, 'client', 'registry', 'registry-server', 'findings', 'console', 'mirror'],
  certificates: [],
  client: ['base', 'schema', 'records', 'protocol', 'security', 'certificates'],
  streams: ['client', 'base'],
  'streams-s3': ['streams'],
  demo: ['client', 'streams'],
  web: ['client', 'base'],
  connect: ['client', 'registry', 'web', 'base'],
  'change-events': ['connect', 'base'],
  'connect-postgres': ['change-events', 'connect', 'base'],
  'connect-mysql': ['change-events', 'connect', 'base'],
  'connect-jdbc': ['connect', 'base'],
  'connect-s3': ['connect', 'registry', 'base'],
  'connect-elasticsearch': ['connect', 'base'],
  'test-servers': ['testing'],
  'schema-model': [],
  registry: ['client', 'schema-model', 'base'],
  'registry-server': ['base', 'client', 'registry', 'schema-model', 'security', 'web'],
  balance: ['client', 'base'],
  findings: ['client', 'base'],
  mirror: ['client', 'records', 'settings', 'base'],
  console: ['client', 'balance', 'registry', 'findings', 'query', 'web', 'base'],
  query: ['client', 'registry', 'base'],
  history: ['base'],
  'virtual-world': ['base', 'records', 'host', 'history'],
  chaos: ['base', 'host', 'client', 'history', 'testing'],
  testing: [...NODE, 'server', 'client', 'certificates', 'registry', 'registry-server', 'findings', 'console'],
  sim: [...NODE, 'server', 'client', 'mirror', 'testing', 'history', 'virtual-world'],
  cli: [
    ...NODE,
    'server',
    'client',
    'balance',
    'findings',
    'testing',
    'chaos',
    'connect',
    'query',
    'console',
    'demo',
    'streams',
    'mirror',
    'registry',
    'registry-server',
    'web',
    'certificates',
  ],
}

/** Packages that compile without Node's types, so that they cannot use clocks, sockets or files. */
const PURE = [
  'base',
  'settings',
  'schema',
  'security',
  'raft',
  'metadata',
  'replication',
  'groups',
  'transactions',
  'history',
]
/** Packages that receive time and randomness only as parameters. */
const TIMELESS = [...PURE, 'records', 'protocol', 'rpc', 'storage', 'controller', 'broker', 'listener']
const FORBIDDEN =
  /\bDate\.now\(|\bnew Date\(\)|\bMath\.random\(|\bsetTimeout\(|\bsetInterval\(|\bsetImmediate\(|\bprocess\.nextTick\(|\bqueueMicrotask\(|\bperformance\.now\(|\bprocess\.hrtime/

const MOST_LINES = 400
/** A smaller file that only one other file imports belongs into that file. */
const FEWEST_LINES = 25

const problems: string[] = []

function filesUnder(folder: string): string[] {
  if (!existsSync(folder)) return []
  return readdirSync(folder).flatMap((name) => {
    const path = join(folder, name)
    if (name === 'node_modules' || name === 'dist') return []
    if (statSync(path).isDirectory()) return filesUnder(path)
    return /\.[mc]?ts$/.test(name) ? [path] : []
  })
}

function checkManifest(name: string, manifest: Manifest, allowed: readonly string[]): void {
  if (manifest.name !== `@millrace/${name}`)
    problems.push(`packages/${name}/package.json: the name must be @millrace/${name}`)
  for (const dependency of Object.keys(manifest.dependencies ?? {})) {
    const local = workspaceFolder(dependency)
    if (local !== null && !allowed.includes(local))
      problems.push(`packages/${name}/package.json: ${name} may not depend on ${local}`)
  }
}

/** The root's package.json describes the package `millrace`. It must have what the packages inside of it have. Packages that need large libraries are installed on their own: connectors, and S3 for streams. */
function checkRoot(manifests: ReadonlyMap<string, Manifest>): void {
  const root = readManifest(ROOT)
  const { version, engines, exports = {}, typesVersions, dependencies = {} } = root
  const check = (what: string, found: unknown, expected: unknown): void => {
    if (JSON.stringify(found) !== JSON.stringify(expected)) problems.push(`${what} must be ${JSON.stringify(expected)}`)
  }
  for (const [name, manifest] of manifests) {
    if (manifest.private === true) continue
    check(`packages/${name}/package.json: version`, manifest.version, version)
    check(`packages/${name}/package.json: engines`, manifest.engines, engines)
    if (/^(connect|streams)-/.test(name)) continue
    check(`package.json: "./${name}" in exports`, exports[`./${name}`], libraryExport(name))
    check(`package.json: "${name}" in typesVersions`, typesVersions?.['*'][name], libraryTypes(name))
  }
  const needed = new Set<string>()
  const inside = new Set(exportedFolders(root))
  for (const name of inside)
    for (const [dependency, range] of Object.entries(manifests.get(name)?.dependencies ?? {})) {
      const local = workspaceFolder(dependency)
      if (local !== null) inside.add(local)
      else needed.add(dependency)
      if (local === null && dependencies[dependency] !== range)
        problems.push(`package.json: dependencies must have "${dependency}": "${range}", as packages/${name} has`)
    }
  for (const name of Object.keys(dependencies))
    if (!needed.has(name)) problems.push(`package.json: no package needs the dependency ${name}`)
}

function checkImports(name: string, allowed: readonly string[], path: string): void {
  const text = readFileSync(path, 'utf8')
  const where = relative(ROOT, path)
  for (const [, specifier = ''] of text.matchAll(/(?:from|import)\s*\(?\s*['"]([^'"]+)['"]/g)) {
    const local = workspaceFolder(specifier)
    if (local !== null && local !== name && !allowed.includes(local))
      problems.push(`${where}: ${name} may not import ${local}`)
    const isModel = /^@millrace\/[^/]+\/model$/.test(specifier) && name === 'sim'
    // Without the libraries of a node, which a worker for connectors, a console or a registry does not need.
    const isLight = ['@millrace/host/logger', '@millrace/host/cgroup'].includes(specifier)
    if (/^@millrace\/[^/]+\/./.test(specifier) && !isModel && !isLight)
      problems.push(`${where}: import the package itself, not its file ${specifier}`)
    if (specifier.startsWith('node:') && PURE.includes(name))
      problems.push(`${where}: ${name} is pure and may not import ${specifier}`)
    if (
      specifier.startsWith('.') &&
      relative(join(ROOT, 'packages', name, 'src'), join(dirname(path), specifier)).startsWith('..')
    )
      problems.push(`${where}: ${specifier} is outside of the package`)
  }
  if (!TIMELESS.includes(name)) return
  text.split('\n').forEach((line, at) => {
    if (!/^\s*(\/\/|\*|\/\*)/.test(line) && FORBIDDEN.test(line))
      problems.push(`${where}:${at + 1}: use the time and randomness of World instead of: ${line.trim()}`)
  })
}

function checkFiles(folder: string): void {
  const imports = new Map<string, readonly string[]>()
  const importers = new Map<string, number>()
  const index = join(folder, 'index.ts')
  for (const path of filesUnder(folder)) {
    const text = readFileSync(path, 'utf8')
    const files = Array.from(text.matchAll(/from\s*'(\.[^']+)'/g), ([, file = '']) => join(dirname(path), file))
    imports.set(path, [...new Set(files)])
    // What the package exports has its users in other packages.
    const users = path === index ? Infinity : 1
    for (const file of new Set(files)) importers.set(file, (importers.get(file) ?? 0) + users)
  }
  for (const path of imports.keys()) {
    const where = relative(ROOT, path)
    const lines = readFileSync(path, 'utf8').split('\n').length - 1
    if (lines > MOST_LINES) problems.push(`${where}: ${lines} lines, at most ${MOST_LINES} are allowed`)
    if (lines < FEWEST_LINES && importers.get(path) === 1 && path !== index)
      problems.push(`${where}: only one file imports these ${lines} lines, so move them there`)
  }
  checkCircles(imports)
}

/** Files of one folder may import each other in a circle, files of different folders may not. */
function checkCircles(imports: ReadonlyMap<string, readonly string[]>): void {
  const reachable = new Map(Array.from(imports.keys(), (path) => [path, reachableFrom(path, imports)]))
  for (const [path, files] of reachable)
    for (const file of files)
      if (path < file && dirname(path) !== dirname(file) && reachable.get(file)?.has(path))
        problems.push(`${relative(ROOT, path)}: in a circle of imports with ${relative(ROOT, file)}`)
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

const manifests = workspaceManifests(ROOT)
for (const [name, manifest] of manifests) {
  const allowed = MAY_IMPORT[name]
  if (allowed === undefined) {
    problems.push(`packages/${name}: missing in MAY_IMPORT of scripts/layers.ts`)
    continue
  }
  checkManifest(name, manifest, allowed)
  for (const path of filesUnder(join(ROOT, 'packages', name, 'src'))) checkImports(name, allowed, path)
  checkFiles(join(ROOT, 'packages', name, 'src'))
}
checkRoot(manifests)

for (const problem of problems) process.stdout.write(`${problem}\n`)
process.stdout.write(
  problems.length === 0 ? 'layers: all dependencies are allowed\n' : `layers: ${problems.length} problems\n`,
)
process.exitCode = problems.length === 0 ? 0 : 1
