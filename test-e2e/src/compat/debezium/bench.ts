// Measures how fast Debezium and our connector read a database, and what CPU time and memory their workers need.
import { setTimeout as sleep } from 'node:timers/promises'
import { countText } from '@millrace/base'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { cpuMs, peakBytes, residentBytes } from '../../harness/cluster/proc.ts'
import { connectorSettings } from './captures.ts'
import { ConnectWorker, type WorkerKind } from './connect-worker.ts'
import { DATABASES, type DatabaseName } from '../../harness/databases/connection.ts'
import { type Database, startDatabase } from './database.ts'
import { program } from '../../harness/program.ts'

const USAGE = `npm run bench:connect -- [--database postgres|mysql|mariadb] [--rows 200000] [--rounds 3] [--only debezium|millrace] [--json]

Lets Debezium and our connector read the same table in turn: first a snapshot, then as many changes. Prints the medians of the rounds.
Needs Linux, Java 17 and Maven.`

const { values: options } = program(USAGE, {
  database: 'postgres',
  rows: '200000',
  rounds: '3',
  only: null,
  json: false,
})

const KINDS: readonly WorkerKind[] = ['debezium', 'millrace']
const PHASES = ['snapshot', 'stream'] as const
const TOPIC_SUFFIX = { postgres: 'public.payments', mysql: 'test.payments', mariadb: 'test.payments' }
const ROWS_IN_TRANSACTION = 1_000
const TIMEOUT_MS = 600_000

interface Figures {
  readonly rowsPerSecond: number
  readonly cpuSecondsPerMillionRows: number
  /** The worker's resident memory after the phase, and its peak. */
  readonly residentMb: number
  readonly peakMb: number
}
type Round = Readonly<Record<(typeof PHASES)[number], Figures>>

const TABLE = `CREATE TABLE payments (
  id bigint PRIMARY KEY, customer integer NOT NULL, amount decimal(12, 2) NOT NULL, currency char(3) NOT NULL, note varchar(200), is_paid boolean NOT NULL,
  paid_at timestamp NULL, due date, rate double precision, reference varchar(36)
)`

/** Returns a single statement that inserts the rows from `first` to `last`. */
function insertion(database: DatabaseName, first: number, last: number): string {
  const numbers =
    database === 'postgres'
      ? `SELECT n FROM generate_series(${first}, ${last}) AS numbers (n)`
      : `WITH RECURSIVE numbers (n) AS (SELECT ${first} UNION ALL SELECT n + 1 FROM numbers WHERE n < ${last}) SELECT n FROM numbers`
  const columns = `n, n % 1000, n * 0.01, 'EUR', repeat('note ', n % 20), n % 2 = 0, '2024-02-29 12:34:56', '2024-02-29', n * 0.5, 'reference'`
  return `INSERT INTO payments SELECT ${columns} FROM (${numbers}) AS rows_of_numbers`
}

function insertions(database: DatabaseName, first: number, count: number): readonly string[] {
  return Array.from({ length: Math.ceil(count / ROWS_IN_TRANSACTION) }, (_, at) => {
    const from = first + at * ROWS_IN_TRANSACTION
    return insertion(database, from, Math.min(first + count, from + ROWS_IN_TRANSACTION) - 1)
  })
}

/** Waits until the topic has this many records. */
async function waitForRecords(cluster: TestCluster, topic: string, count: number): Promise<void> {
  const deadline = Date.now() + TIMEOUT_MS
  for (;;) {
    const [end = null] = await cluster.client.admin
      .partitionOffsets([{ topic, partition: 0 }], 'latest')
      .catch(() => [null])
    if (end !== null && end >= count) return
    if (Date.now() > deadline)
      throw new Error(`topic ${topic} has ${end ?? 0} records after ${TIMEOUT_MS / 1000} s, not ${count}`)
    await sleep(100)
  }
}

async function measured({ pid }: ConnectWorker, rows: number, work: () => Promise<void>): Promise<Figures> {
  const [startedMs, usedMs] = [performance.now(), cpuMs(pid)]
  await work()
  return {
    rowsPerSecond: (rows * 1000) / (performance.now() - startedMs),
    cpuSecondsPerMillionRows: ((cpuMs(pid) - usedMs) * 1000) / rows,
    residentMb: residentBytes(pid) / 2 ** 20,
    peakMb: peakBytes(pid) / 2 ** 20,
  }
}

/** Measures a table snapshot, and then the streaming of changes made while the connector was stopped. */
async function round(database: Database, kind: WorkerKind, reader: number): Promise<Round> {
  const rows = Number(options.rows)
  await database.run(['DROP TABLE IF EXISTS payments', TABLE, ...insertions(database.name, 1, rows)])
  await using cluster = await createTestCluster()
  await using worker = await ConnectWorker.start(kind, cluster.bootstrap)
  const topic = `bench.${TOPIC_SUFFIX[database.name]}`
  const capture = { name: 'bench', settings: { 'table.include.list': topic.slice('bench.'.length) } }
  const config = connectorSettings(database, capture, { reader, bootstrap: cluster.bootstrap })
  const snapshot = await measured(worker, rows, async () => {
    await worker.ask('POST', '/connectors', { name: 'bench', config })
    await waitForRecords(cluster, topic, rows)
  })
  await worker.ask('PUT', '/connectors/bench/stop')
  await database.run(insertions(database.name, rows + 1, rows))
  const stream = await measured(worker, rows, async () => {
    await worker.ask('PUT', '/connectors/bench/resume')
    await waitForRecords(cluster, topic, 2 * rows)
  })
  // Stop the worker gracefully, so that it writes its profile if NODE_OPTIONS=--cpu-prof is set.
  await worker.stop()
  return { snapshot, stream }
}

function median(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[Math.floor(values.length / 2)] ?? 0
}

/** The median of each figure over the rounds. */
function summary(rounds: readonly Figures[]): Figures {
  const of = (name: keyof Figures): number => Math.round(median(rounds.map((figures) => figures[name])) * 10) / 10
  return {
    rowsPerSecond: of('rowsPerSecond'),
    cpuSecondsPerMillionRows: of('cpuSecondsPerMillionRows'),
    residentMb: of('residentMb'),
    peakMb: of('peakMb'),
  }
}

async function main(): Promise<void> {
  const name = DATABASES.find((candidate) => candidate === options.database)
  const kinds = KINDS.filter((kind) => options.only === undefined || options.only === kind)
  if (name === undefined || kinds.length === 0) return void process.stdout.write(`${USAGE}\n`)
  await using database = await startDatabase(name)
  const rounds: Record<WorkerKind, Round[]> = { debezium: [], millrace: [] }
  for (let number = 1; number <= Number(options.rounds); number++)
    for (const kind of kinds) {
      const figures = await round(database, kind, 2 * number + KINDS.indexOf(kind))
      rounds[kind].push(figures)
      process.stderr.write(`round ${number}, ${kind}: ${JSON.stringify(figures)}\n`)
    }
  const results = PHASES.flatMap((phase) =>
    kinds.map((kind) => ({ phase, worker: kind, ...summary(rounds[kind].map((result) => result[phase])) })),
  )
  if (options.json)
    process.stdout.write(`${JSON.stringify({ database: name, rows: Number(options.rows), results }, null, 2)}\n`)
  else process.stdout.write(formatTable(results))
}

function formatTable(results: readonly (Figures & { readonly phase: string; readonly worker: WorkerKind })[]): string {
  const lines = results.map(({ phase, worker, rowsPerSecond, cpuSecondsPerMillionRows, residentMb, peakMb }) => [
    phase,
    worker,
    ...[rowsPerSecond, cpuSecondsPerMillionRows, residentMb, peakMb].map((figure) => countText(Math.round(figure))),
  ])
  const head = ['', '', 'rows/s', 'CPU s per million rows', 'RSS MB', 'peak MB']
  return [head, ...lines]
    .map(
      (cells) =>
        `${cells.map((cell, at) => (at < 2 ? cell.padEnd(9) : cell.padStart(head[at]?.length ?? 0))).join('  ')}\n`,
    )
    .join('')
}

await main()
