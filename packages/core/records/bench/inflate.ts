// The CPU time to decompress one batch of JSON-like text: into new memory, into reused memory, and into reused memory on a worker thread.
import { once } from 'node:events'
import { buffer } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { parentPort, Worker } from 'node:worker_threads'
import { createZstdCompress } from 'node:zlib'
import type { Codec } from '@millrace/base'
import { compress, inflate, inflateBorrowed } from '../src/index.ts'

const CODECS = (process.env['CODECS'] ?? 'lz4,zstd,snappy,gzip').split(',') as Codec[]
const LIMIT_BYTES = 4 << 20
const ROUND_BYTES = 20_000_000
const ROUNDS = 5

const below = (limit: number): number => Math.floor(Math.random() * limit)

async function sample(codec: Codec, bytes: number): Promise<Uint8Array> {
  let text = ''
  while (text.length < bytes) text += `{"order":${below(2 ** 30)},"status":"paid","customer":"c-${below(9999)}"},`
  if (codec !== 'zstd') return new Uint8Array(compress(codec, Buffer.from(text)))
  // Kafka's producer writes a stream, whose frame does not state its size.
  const stream = createZstdCompress()
  stream.write(text, () => stream.end())
  return new Uint8Array(await buffer(stream))
}

/** The median of the rounds. Each call gets its own turn, because native memory is freed between turns. */
async function cpuUs(bytes: number, run: () => unknown): Promise<string> {
  const rounds: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const before = process.cpuUsage()
    for (let done = 0; done < ROUND_BYTES; done += bytes) await setImmediate(await run())
    const { user, system } = process.cpuUsage(before)
    rounds.push(((user + system) * bytes) / ROUND_BYTES)
  }
  return `${rounds.toSorted((a, b) => a - b)[ROUNDS >> 1]?.toFixed(0)} µs`
}

async function compare(worker: Worker, codec: Codec, bytes: number): Promise<void> {
  const packed = await sample(codec, bytes)
  const fresh = await cpuUs(bytes, () => inflate(codec, packed, LIMIT_BYTES))
  const reused = await cpuUs(bytes, () => inflateBorrowed(codec, packed, LIMIT_BYTES))
  const threaded = await cpuUs(bytes, () => {
    worker.postMessage([codec, packed], [])
    return once(worker, 'message')
  })
  process.stdout.write(`${codec}, ${bytes / 1000} KB: new ${fresh}, reused ${reused}, worker ${threaded}\n`)
}

if (parentPort === null) {
  const worker = new Worker(import.meta.filename)
  for (const codec of CODECS) for (const bytes of [400_000, 16_000]) await compare(worker, codec, bytes)
  await worker.terminate()
} else
  parentPort.on('message', ([codec, packed]: [Codec, Uint8Array]) =>
    parentPort?.postMessage(inflateBorrowed(codec, packed, LIMIT_BYTES)?.length, []),
  )
