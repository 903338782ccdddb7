// Starts of a directory of 1,000 partitions on a real disk, each with a few segments.
import { rmSync } from 'node:fs'
import { productionWorld } from '@millrace/runtime'
import { setBaseOffset, recordCount } from '@millrace/records'
import { DEFAULT_LOG_CONFIG, type OpenedLogs } from '../src/index.ts'
import { awaitCall, benchBatch, benchDirectory, createLogs, openDirectory, SILENT } from './world.ts'

const COUNT = Number(process.env['PARTITIONS'] ?? 1000)
const bench = await benchDirectory('disk')
let start = performance.now()
const logs = await createLogs(bench, COUNT, () => SILENT, { ...DEFAULT_LOG_CONFIG, segmentBytes: 20_000 })
process.stdout.write(`created ${COUNT} partitions in ${(performance.now() - start).toFixed(0)} ms\n`)
const template = benchBatch(8000)
for (let i = 0; i < 6; i++)
  for (const log of logs) {
    const batch = Uint8Array.from(template)
    setBaseOffset(batch, 0, log.endOffset)
    log.append([batch], 0)
    if (log.endOffset !== (i + 1) * recordCount(batch, 0)) throw new Error('an append went astray')
  }
start = performance.now()
await awaitCall<void>((done) => bench.directory.close(done))
process.stdout.write(`closed in ${(performance.now() - start).toFixed(0)} ms\n`)

/** After a clean stop; after the death of an idle process; and after a crash that left no journal, so that every log is checked. */
for (const kind of ['clean', 'killed', 'checked'] as const) {
  const world = productionWorld({ logger: { level: 'error' } })
  if (kind === 'checked') for (const name of ['journal-life', 'journal-0']) rmSync(`${bench.path}/${name}`)
  const directory = openDirectory(world, bench.path)
  const cpu = process.cpuUsage()
  start = performance.now()
  const found = await awaitCall<OpenedLogs>((done) => directory.open(done))
  const { user, system } = process.cpuUsage(cpu)
  process.stdout.write(
    `${kind} start of ${found.logs.length} partitions (clean: ${found.clean}): ${(performance.now() - start).toFixed(0)} ms, ${((user + system) / 1e6).toFixed(2)} CPU s\n`,
  )
}
if (process.env.KEEP === undefined) bench.remove()
else process.stdout.write(`${bench.path}\n`)
process.exit(0)
