// Runs `millrace connector verify` on a table that is being written, with deliberately planted differences and again
// after repairing them. Measures the command's time and memory use. Needs the test servers.
import { countText } from '@millrace/base'
import { KillableWorker } from '../../harness/cluster/killable-worker.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { DATABASES } from '../../harness/databases/connection.ts'
import { program } from '../../harness/program.ts'
import { Stage } from '../../harness/trial/stage.ts'
import { type Run, Fixture } from './scene.ts'
import { verifyUnderWrites } from './scenario.ts'

const USAGE = `npm run e2e -- verify [--rows 100000] [--database ${DATABASES.join('|')}] [--sink]

A worker reads a table into a topic, as JSON without schemas, while up to ten transactions a second change seven rows each. The table is verified: as it is, with a missing, a surplus
and a changed row in the topic, with --repair, and once more. Above 100,000 rows the second and third run are one. With --sink a JDBC sink copies the topic, and is verified, too. Processor time and memory are those of the
worker, whose connectors go on meanwhile.`

const { values, say, whole, one } = program(USAGE, { rows: '100000', database: 'postgres', sink: false })
const rows = whole('rows', 100)
const database = one('database', DATABASES)

function sayRow([first = '', ...rest]: readonly string[]): void {
  say([first.padEnd(24), ...rest.map((text) => text.padStart(14))].join(''))
}

function printStep(step: string, { code, seconds, cpuSeconds, bytesBefore, peakBytes }: Run): void {
  const memory = [bytesBefore, peakBytes].map((bytes) => `${Math.round(bytes / 2 ** 20)} MiB`)
  sayRow([step, String(code), `${seconds.toFixed(1)} s`, `${cpuSeconds.toFixed(1)} s`, ...memory])
}

await using stage = new Stage()
const { cluster } = await stage.open(prepareCluster(1, FEW_INTERNAL_PARTITIONS))
await using worker = await KillableWorker.create(cluster.directory)
await worker.configure({ bootstrap: cluster.bootstrap, isExact: false, sessionMs: 60_000 })
await using fixture = await Fixture.start(database, worker, cluster.bootstrap)
say(`${countText(rows)} rows in ${database}`)
sayRow(['', 'exit code', 'time', 'processor', 'memory before', 'peak memory'])
await verifyUnderWrites(fixture, { rows, withSink: values.sink, onStep: printStep })
say('No false alarm. The three differences were found and repaired.')
