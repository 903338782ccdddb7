// The bug searches that `npm run hunt` can run.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { SCENARIO_NAMES } from '../../packages/verify/sim/src/run/scenarios/scenarios.ts'
import { HAS_SERVERS, WITHOUT_SERVERS } from '../../packages/verify/test-servers/src/index.ts'
import { owningPackage, ROOT } from '../workspace.ts'

/** Randomized tests multiply their number of cases by this factor, compared with CI. */
const DEPTH = process.env['MILLRACE_DEPTH'] ?? '6'

export interface Search {
  readonly name: string
  /** The names that select this search on the command line. */
  readonly parts: readonly string[]
  /** Returns the Node arguments that run the search. */
  readonly args: (seconds: number) => readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /**
   * How long the search runs per round. If unset, the search runs until it is killed at the end of its time slot. Such
   * a search must exit on its first failure, or the failure would go unnoticed.
   */
  readonly seconds?: number
  /** Set if the search uses planted bugs and fixed seeds, so that running it again finds nothing new. */
  readonly isPlanted?: true
  /** Why the search cannot run on this machine, and how to fix that. */
  readonly unavailable?: string | undefined
}

const SIMULATOR = 'packages/verify/sim/src/cli.ts'
const VITEST = ['node_modules/vitest/vitest.mjs', 'run', '--reporter', 'dot', '--bail', '1']
const SIMULATED = 'sim raft metadata replication groups transactions storage controller broker kafka-api'.split(' ')
const DRAWS_CASES = /inject\('depth'\)|MILLRACE_SEED|MILLRACE_DEPTH|from 'fast-check'/

/** Whether a test file, or a fixture that it imports, uses the random seed or the search depth. */
function isRandom(path: string): boolean {
  const text = readFileSync(join(ROOT, path), 'utf8')
  const imported = Array.from(text.matchAll(/from '(\.[^']+)'/g), ([, file = '']) => join(ROOT, dirname(path), file))
  return (
    DRAWS_CASES.test(text) || imported.some((file) => existsSync(file) && DRAWS_CASES.test(readFileSync(file, 'utf8')))
  )
}

const TEST_FILES = globSync(['packages/{cli,*/*}/{test,e2e}/**/*.test.ts', 'test-e2e/test/**/*.test.ts'], { cwd: ROOT })
const PLANTED_FILES = TEST_FILES.filter((path) => path.endsWith('.planted.test.ts'))
const RANDOM_FILES = TEST_FILES.filter((path) => !PLANTED_FILES.includes(path) && isRandom(path))

/**
 * The test files that also run against clusters with TLS, SASL and ACLs. `part` is the name that selects the file on
 * the command line. The client's OpenTelemetry test counts as `client`, although it lives in the `testing` package.
 */
const SECURED_FILES = TEST_FILES.filter(
  (path) => !PLANTED_FILES.includes(path) && (HAS_SERVERS || !/[/\\]e2e[/\\]/.test(path)),
).flatMap((path) => {
  const directories = path.replaceAll('\\', '/')
  if (directories.startsWith('packages/node/testing/test/client/')) return [{ path, part: 'client' }]
  return /^packages\/(cli|sdk|connect|services)\//.test(directories) ? [{ path, part: owningPackage(path) }] : []
})

/**
 * Returns the names that select a randomized test file on the command line. Every file is selected by its package name.
 * Connector round trips, SQL comparisons with PostgreSQL and random DDL tests have a second name too.
 */
function randomParts(path: string): readonly string[] {
  if (path.endsWith('postgres-queries.test.ts')) return [owningPackage(path), 'sql']
  if (/connect.*random-(?:ddl|migrations)/.test(path)) return [owningPackage(path), `${owningPackage(path)}-ddl`]
  return /connect.*round-trips/.test(path) ? [owningPackage(path), 'round-trips'] : [owningPackage(path)]
}

/** Returns the searches for one round. `parts` selects them by name, and an empty list selects all searches. */
export function searchesFor(parts: readonly string[], seed: number): readonly Search[] {
  const isChosen = (...names: readonly string[]): boolean =>
    parts.length === 0 || names.some((name) => parts.includes(name))
  const random = RANDOM_FILES.filter((path) => isChosen(...randomParts(path)))
  const planted = PLANTED_FILES.filter((path) => isChosen(owningPackage(path), 'planted'))
  const secured = SECURED_FILES.filter(({ part }) => isChosen(part, 'secured'))
  // Shuffle the files, so that short hunts do not all run the same ones.
  const shuffled = [...VITEST, '--sequence.shuffle.files', `--sequence.seed=${seed}`]
  const securedTests: Search = {
    name: `tests with MILLRACE_TEST_SECURED=1 MILLRACE_SEED=${seed}`,
    parts: ['secured', ...secured.map(({ part }) => part)],
    args: () => [...shuffled, ...secured.map(({ path }) => path)],
    env: { MILLRACE_TEST_SECURED: '1', MILLRACE_SEED: String(seed) },
  }
  const tests: Search = {
    name: `random tests with MILLRACE_DEPTH=${DEPTH} MILLRACE_SEED=${seed}`,
    parts: random.flatMap(randomParts),
    args: () => [...shuffled, ...random],
    env: { MILLRACE_DEPTH: DEPTH, MILLRACE_SEED: String(seed) },
  }
  return [
    ...simulations(seed),
    ...realServers(seed),
    ...shop(seed),
    tests,
    securedTests,
    ...plantedBugs(planted),
  ].filter((search) => isChosen(...search.parts))
}

function simulations(seed: number): readonly Search[] {
  const timed =
    (...args: readonly string[]) =>
    (seconds: number) => [...args, '--seconds', String(seconds)]
  const scenario = (name: string, parts: readonly string[], seconds: number): Search => ({
    name: `simulated clusters, ${name}`,
    parts,
    seconds,
    args: timed(SIMULATOR, '--scenario', name),
  })
  return [
    { name: 'simulated clusters', parts: SIMULATED, seconds: 120, args: timed(SIMULATOR) },
    scenario(SCENARIO_NAMES[seed % SCENARIO_NAMES.length] as string, SIMULATED, 60),
    scenario('real-clients', ['sim', 'client'], 60),
    scenario('consumers', ['sim', 'client'], 60),
    scenario('keep-up', ['sim', 'client', 'keep-up'], 60),
    scenario('sick', ['sim', 'controller', 'broker'], 60),
    scenario('comparison', ['sim', 'controller', 'broker'], 60),
    scenario('maintenance', ['sim', 'controller', 'replication', 'operations'], 60),
    scenario('busy-disks', ['sim', 'storage'], 60),
    scenario('tiered', ['sim', 'tiering'], 60),
    scenario('restores', ['sim', 'tiering', 'restore'], 60),
    scenario('undeletes', ['sim', 'tiering', 'restore'], 60),
    scenario('migration', ['sim', 'migration'], 30),
    scenario('streams', ['sim', 'streams'], 60),
    scenario('kafkajs', ['sim', 'client', 'kafkajs'], 30),
    scenario('services', ['sim', 'client'], 30),
    scenario('schedules', ['sim', 'scheduler', 'server'], 30),
    scenario('disks', ['sim', 'broker', 'storage'], 30),
    scenario('clocks', ['sim', 'broker', 'tiering'], 30),
    scenario('operators', ['sim', 'operations'], 30),
    {
      name: 'single state machines',
      parts: ['sim', 'raft', 'replication'],
      seconds: 30,
      args: timed(SIMULATOR, '--cores'),
    },
    {
      name: 'random operations on a log',
      parts: ['storage'],
      seconds: 60,
      args: timed('packages/cluster/storage/test/run-scenarios.ts'),
    },
    {
      name: 'random programs of streams',
      parts: ['streams'],
      seconds: 60,
      args: timed('packages/sdk/streams/test/model/search.ts'),
    },
    {
      name: 'random changes of stream programs',
      parts: ['streams'],
      seconds: 60,
      args: timed('packages/sdk/streams/test/model/changes/search.ts'),
    },
    {
      name: 'the laws of streams',
      parts: ['streams'],
      seconds: 120,
      args: timed('packages/sdk/streams/test/laws/search.ts'),
    },
  ]
}

function realServers(seed: number): readonly Search[] {
  const timed =
    (...args: readonly string[]) =>
    (seconds: number) => [
      ...args,
      '--seed',
      String(seed),
      '--minutes',
      String(seconds / 60),
      '--out',
      join('.cache', 'hunt', String(seed)),
    ]
  const applications = (database: string, part: string): Search => ({
    name: `random applications on ${database}, seed ${seed}`,
    parts: [part],
    seconds: 60,
    args: timed('test-e2e/src/faults/random-applications/main.ts', '--database', database, '--hits', '0'),
    unavailable: HAS_SERVERS ? undefined : WITHOUT_SERVERS,
  })
  const administrator = (database: string, part: string): Search => ({
    name: `a random administrator of ${database}, from seed ${seed}`,
    parts: [part, 'administrator'],
    seconds: 120,
    args: timed('test-e2e/test/connectors/administrator/main.ts', database),
    unavailable: HAS_SERVERS ? undefined : WITHOUT_SERVERS,
  })
  return [
    { name: `chaos, seed ${seed}`, parts: ['chaos'], seconds: 300, args: timed('packages/cli/src/main.js', 'chaos') },
    applications('postgres', 'connect-postgres'),
    applications('mariadb', 'connect-mysql'),
    applications('mysql', 'connect-mysql'),
    administrator('postgres', 'connect-postgres'),
    administrator('mariadb', 'connect-mysql'),
    administrator('mysql', 'connect-mysql'),
    {
      name: `requests compared with Apache Kafka, seed ${seed}`,
      parts: ['kafka-api'],
      seconds: 100,
      // A sequence takes about a second.
      args: (seconds) => [
        'test-e2e/src/compat/compare/main.ts',
        '--sequences',
        String(seconds),
        '--seed',
        String(seed),
      ],
      unavailable: process.env['KAFKA_LIBS']
        ? undefined
        : 'Apache Kafka is not installed. Run `npm run setup -- kafka`.',
    },
  ]
}

function shop(seed: number): readonly Search[] {
  const program = 'test-e2e/src/features/shop/main.ts'
  const common = { parts: ['shop'], unavailable: HAS_SERVERS ? undefined : WITHOUT_SERVERS }
  return [
    { ...common, name: 'all events of the shop', args: () => [program, '--all', '--bail'] },
    {
      ...common,
      name: `random pairs of events of the shop, seed ${seed}`,
      seconds: 600,
      args: (seconds) => [
        program,
        '--pairs',
        '1000',
        '--seed',
        String(seed),
        '--minutes',
        String(Math.ceil(seconds / 60)),
      ],
    },
    {
      ...common,
      name: `the ordinary changes of the shop, seed ${seed}`,
      args: () => [program, '--changes', '1', '--seed', String(seed)],
    },
    { ...common, name: 'each ACL of the shop removed', args: () => ['test-e2e/src/features/shop-acls/main.ts'] },
  ]
}

function plantedBugs(files: readonly string[]): readonly Search[] {
  const search = (where: string, parts: readonly string[], args: readonly string[]): Search => ({
    name: `bugs planted into ${where}`,
    parts: ['planted', ...parts],
    args: () => args,
    isPlanted: true,
  })
  return [
    search('state machines and logs', files.map(owningPackage), [...VITEST, ...files]),
    search('simulated clusters', ['sim'], ['packages/verify/sim/src/planted/cli.ts', '--bail']),
    search('real nodes', ['chaos'], ['test-e2e/src/faults/chaos-planted/main.ts', '--bail']),
  ]
}
