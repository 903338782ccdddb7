// Measures how fast Debezium and Millrace's connector read a backlog of changes. Takes many minutes. Needs Linux, a JDK
// and Maven.
import { readFileSync } from 'node:fs'
import { type Client, createClient } from '@millrace/client'
import { connectorSettings } from '../../compat/debezium/captures.ts'
import { ConnectWorker } from '../../compat/debezium/connect-worker.ts'
import { startDatabase } from '../../compat/debezium/database.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { compilerCpuMs, cpuMs, residentBytes, WARM_SHARE } from '../../harness/cluster/proc.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { DATABASES, type DatabaseName } from '../../harness/databases/connection.ts'
import { cleanAtSignal } from '../../harness/program.ts'
import { benchmark } from '../../harness/report/benchmark.ts'

const USAGE = `npm run bench -- debezium [--database postgres|mysql|mariadb] [--rows 100000] [--rounds 3] [--passes 20]

In each pass, both connectors are paused while the rows are inserted, and then read them in turn. A pass counts as a
round if the JVM's compilers were idle. The exit code is 1 if --passes did not suffice.`
const options = benchmark(USAGE, { database: 'postgres', rows: '100000', rounds: '3', passes: '20' })
const { say, whole } = options
const [name = 'postgres'] = options.some('database', DATABASES)
const [rows, rounds, passes] = [whole('rows', 10_000), whole('rounds', 1), whole('passes', 2)]
const pom = readFileSync(new URL('../../compat/debezium/pom.xml', import.meta.url), 'utf8')
const add = options.record('debezium', 'Measure', [`Debezium ${/<debezium.version>([^<]+)/.exec(pom)?.[1]}`])

const TABLE_NAME = name === 'postgres' ? 'public.payments' : 'test.payments'
const ROWS_IN_TRANSACTION = 1_000
/** The start of a pass is not timed, because a paused connector has read ahead. */
const UNTIMED_SHARE = 0.2
const TIMEOUT_MS = 300_000

interface Reader {
  readonly title: string
  readonly worker: ConnectWorker
  readonly client: Client
}
type Usage = Readonly<Record<'rows' | 'ms' | 'cpuMs' | 'compilerMs', number>>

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

/** Waits until the topic has this many records, and returns the worker's totals at that time. */
function usageAt({ client, worker: { pid } }: Reader, count: number): Promise<Usage> {
  const look = async (): Promise<Usage | null> => {
    const { latest } = await client.admin.offsets(`bench.${TABLE_NAME}`, 0)
    if (latest < count) return null
    return { rows: latest, ms: performance.now(), cpuMs: cpuMs(pid), compilerMs: compilerCpuMs(pid) }
  }
  return waitFor(`${count} records`, TIMEOUT_MS, look, 50)
}

async function readBacklog(reader: Reader, from: number): Promise<Reader & Usage> {
  await reader.worker.ask('PUT', '/connectors/bench/resume')
  const [first, last] = [await usageAt(reader, from + UNTIMED_SHARE * rows), await usageAt(reader, from + rows)]
  await reader.worker.ask('PUT', '/connectors/bench/pause')
  const used = (key: keyof Usage): number => last[key] - first[key]
  const compiling = Math.round((100 * used('compilerMs')) / used('cpuMs'))
  say(`${reader.title}: ${used('rows')} rows in ${Math.round(used('ms'))} ms, JVM compilers ${compiling}%`)
  return { ...reader, rows: used('rows'), ms: used('ms'), cpuMs: used('cpuMs'), compilerMs: used('compilerMs') }
}

async function main(): Promise<boolean> {
  await using stack = new AsyncDisposableStack()
  cleanAtSignal(() => stack.disposeAsync())
  const database = stack.use(await startDatabase(name))
  await database.run([TABLE, insertion(name, 0, 0)])
  const readers: Reader[] = []
  for (const title of ['Millrace', 'Debezium']) {
    say(`Starting ${title}`)
    const { bootstrap } = stack.use(await startCluster(1))
    const worker = stack.use(await ConnectWorker.start(title === 'Millrace' ? 'millrace' : 'debezium', bootstrap))
    const reader = { title, worker, client: stack.use(createClient({ bootstrap })) }
    const capture = { name: 'bench', settings: { 'table.include.list': TABLE_NAME } }
    const config = connectorSettings(database, capture, { reader: readers.push(reader), bootstrap })
    await worker.ask('POST', '/connectors', { name: 'bench', config })
    await usageAt(reader, 1)
    await worker.ask('PUT', '/connectors/bench/pause')
  }
  let counted = 0
  for (let pass = 0; pass < passes && counted < rounds; pass++) {
    await database.run(insertions(name, 1 + pass * rows, rows))
    const turns: (Reader & Usage)[] = []
    for (const reader of readers) turns.push(await readBacklog(reader, 1 + pass * rows))
    if (pass === 0 || turns.some((turn) => turn.compilerMs > WARM_SHARE * turn.cpuMs)) continue
    say(`That was round ${++counted} of ${rounds}`)
    for (const turn of turns) {
      add('Changes', turn.title, (1_000 * turn.rows) / turn.ms, '/s')
      add('CPU time per change', turn.title, (1_000 * (turn.cpuMs - turn.compilerMs)) / turn.rows, 'µs')
      add('Memory of the worker', turn.title, residentBytes(turn.worker.pid) / 1e6, 'MB')
    }
  }
  if (counted < rounds) say(`Only ${counted} passes were warm: raise --passes.`)
  return counted === rounds
}

await options.finish(await main())
