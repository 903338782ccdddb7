// Rows per second of the sink, without a cluster: node bench/sink.ts URL [MILLION ROWS]. It creates the table `bench_rows` and deletes it in the end.
import { type RecordToPut, runSink, type Schema, TIMESTAMP } from '@millrace/connect'
import { Session } from '../src/database/session.ts'
import { parseConnectionUrl } from '../src/database/connection-url.ts'
import { jdbcSink } from '../src/index.ts'

const [url = '', millions = '0.3'] = process.argv.slice(2)
const TEXT: Schema = { type: 'string', optional: true }
const fields = Object.entries({
  customer: { type: 'int64' },
  name: TEXT,
  city: TEXT,
  amount: { type: 'float64' },
  at: { type: 'int64', name: TIMESTAMP },
} satisfies Record<string, Schema>).map(([name, schema]) => ({ name, schema }))
const KEY: Schema = { type: 'struct', fields: [{ name: 'id', schema: { type: 'int32' } }] }
const ROW: Schema = { type: 'struct', fields }
const PUT = 10_000

function records(from: number): readonly RecordToPut[] {
  return Array.from({ length: PUT }, (_, at) => {
    const id = from + at
    const value = {
      customer: id % 1_000,
      name: `customer ${id}`,
      city: 'Zürich',
      amount: id / 7,
      at: 1_707_732_672_123 + id,
    }
    return { topic: 'bench_rows', key: { schema: KEY, value: { id } }, value: { schema: ROW, value } }
  })
}

const session = new Session(parseConnectionUrl(url))
const drop = async (): Promise<void> => (await session.open()).execute('DROP TABLE IF EXISTS bench_rows')
await drop()
const run = await runSink(jdbcSink, {
  'connection.url': url,
  'insert.mode': 'upsert',
  'pk.mode': 'record_key',
  'auto.create': 'true',
})
const rows = Math.round((Number(millions) * 1e6) / PUT) * PUT
let busyMs = 0
const cpu = { user: 0, system: 0 }
for (let from = 0; from < rows; from += PUT) {
  const batch = records(from)
  const [startMs, startCpu] = [performance.now(), process.cpuUsage()]
  await run.put(batch)
  const used = process.cpuUsage(startCpu)
  busyMs += performance.now() - startMs
  cpu.user += used.user
  cpu.system += used.system
}
await run.stop()
await drop()
await session.close()
const seconds = (cpu.user + cpu.system) / 1e6
process.stdout.write(
  `${rows} rows: ${Math.round(rows / (busyMs / 1_000))} rows/s, ${((seconds / rows) * 1e6).toFixed(1)} CPU seconds per million rows\n`,
)
