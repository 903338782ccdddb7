// Compacts small compressed batches while other work fills each turn of the event loop.
// node packages/cluster/storage/bench/busy-compaction.ts [BUSY_MS] [BATCHES] [RECORDS_PER_BATCH] [CODEC]
import { setTimeout as sleep } from 'node:timers/promises'
import type { Codec } from '@millrace/base'
import { encodeBatch } from '@millrace/records'
import { DEFAULT_LOG_CONFIG, type LogConfig, type PartitionLog } from '../src/index.ts'
import { awaitCall, benchDirectory, createLogs, SILENT, watchTurns } from './world.ts'

const [busyMs = 2, batches = 4000, records = 1] = process.argv.slice(2, 5).map(Number)
const codec = (process.argv[5] ?? 'gzip') as Codec
const config: LogConfig = { ...DEFAULT_LOG_CONFIG, cleanupPolicy: ['compact'], minCleanableDirtyRatio: 0 }
const bench = await benchDirectory('disk', { flushMode: 'pagecache' })
const { directory } = bench
const [log] = (await createLogs(bench, 1, () => SILENT, config)) as [PartitionLog]

for (let batch = 0; batch <= batches; batch++) {
  if (batch === batches) log.configure({ ...config, segmentBytes: 1 })
  const baseOffset = log.endOffset
  const list = Array.from({ length: records }, (_, at) => {
    const key = Buffer.from(String(baseOffset + at))
    return { timestamp: 1, key, value: key }
  })
  log.append([encodeBatch(list, { codec, baseOffset, leaderEpoch: 0 })], 1)
}
log.checkpointHighWatermark(log.endOffset)
while (log.durableEnd < batches * records) await sleep(10)
await awaitCall<void>((done) => directory.checkpoint(done))

const nothing = new Int32Array(new SharedArrayBuffer(4))
await watchTurns(`compaction of ${(log.sizeBytes / 1e6).toFixed(1)} MB`, async () => {
  directory.compact({ bytesPerSecond: Infinity, keyMapBytes: 128 * 2 ** 20 })
  while (directory.compaction.passes === 0) {
    Atomics.wait(nothing, 0, 0, busyMs)
    await new Promise(setImmediate)
  }
})
await awaitCall<void>((done) => directory.close(done))
bench.remove()
