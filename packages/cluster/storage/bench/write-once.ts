// What durable appends cost on a real disk, through the journal and synced in their segments. It shows where `largeAppendBytes` belongs.
// In each round every log gets one append, and the next round begins when all are durable.
import { type Done, overrideLimits } from '@millrace/base'
import { setBaseOffset } from '@millrace/records'
import type { PartitionLog } from '../src/index.ts'
import { awaitCall, benchBatch, benchDirectory, createLogs } from './world.ts'

const numbers = (name: string, fallback: string): number[] => (process.env[name] ?? fallback).split(',').map(Number)
const TOTAL_BYTES = 128 << 20
/** Enough to fill the files of the journal. */
const WARM_UP_BYTES = 48 << 20
const WAYS = { journal: Number.POSITIVE_INFINITY, segments: 1 }

interface Journaled {
  readonly bytes: number
  readonly checkpoints: { next(done: Done<void>): void }
}

async function measure(logCount: number, appendBytes: number): Promise<string> {
  const bench = await benchDirectory('disk')
  const { journal } = bench.directory as unknown as { readonly journal: Journaled }
  let reported = (): void => undefined
  const failed = (error: Error): never => {
    throw error
  }
  const logs = await createLogs(bench, logCount, () => ({ durable: () => reported(), failed }))
  const batch = benchBatch(appendBytes)
  const run = async (bytes: number): Promise<void> => {
    for (let left = bytes; left > 0; left -= logCount * batch.length) {
      for (const log of logs) append(log, batch)
      await new Promise<void>((resolve) => {
        reported = () => void (logs.every((log) => log.durableEnd === log.endOffset) && resolve())
      })
    }
  }
  await run(WARM_UP_BYTES)
  // A new log uses the journal until a checkpoint.
  await awaitCall<void>((done) => journal.checkpoints.next(done))
  const [startMs, cpu, written] = [performance.now(), process.cpuUsage(), journal.bytes]
  await run(TOTAL_BYTES)
  await awaitCall<void>((done) => bench.directory.close(done))
  const { user, system } = process.cpuUsage(cpu)
  const speed = (TOTAL_BYTES / 1000 / (performance.now() - startMs)).toFixed(0).padStart(4)
  const copies = (1 + (journal.bytes - written) / TOTAL_BYTES).toFixed(2)
  bench.remove()
  return `${speed} MB/s, ${(((user + system) * 1000) / TOTAL_BYTES).toFixed(2)} CPU s per GB, written ${copies} times`
}

function append(log: PartitionLog, batch: Uint8Array): void {
  setBaseOffset(batch, 0, log.endOffset)
  log.append([batch], Date.now())
}

for (const logCount of numbers('LOGS', '1,6,48'))
  for (const kib of numbers('KIB', '32,64,128,256,1024')) {
    const results: string[] = []
    for (const [way, largeAppendBytes] of Object.entries(WAYS)) {
      using _ = overrideLimits({ largeAppendBytes })
      results.push(`${way} ${await measure(logCount, kib * 1024)}`)
    }
    process.stdout.write(
      `${String(logCount).padStart(2)} logs, ${String(kib).padStart(4)} KiB: ${results.join('; ')}\n`,
    )
  }
