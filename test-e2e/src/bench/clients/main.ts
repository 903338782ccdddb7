// Compares Kafka clients for JavaScript against one in-memory node. Takes four minutes. Needs npm's registry.
import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { createClient } from '@millrace/client'
import { startNode } from '../../harness/cluster/dev-process.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import type { Answer, Job, Task } from './drivers/measure.ts'
import { CLIENTS, install, type InstalledClient } from './installed-clients.ts'
import { payload } from './payload.ts'

const USAGE = `npm run bench -- clients [options]

Confluent's client downloads a native library. Without access to GitHub, set CKJS_LINKING=dynamic to compile it.

  --clients a,b          of ${Object.keys(CLIENTS).join(', ')} (default: all)
  --bootstrap HOST:PORT  another cluster
  --rounds 3             the clients take turns, each time in a new process
  --milliseconds 1200    the length of a measurement, after a warm-up of half of that
  --records 2000000      the number of records to consume`
const options = benchmark(USAGE, {
  clients: null,
  bootstrap: null,
  rounds: '3',
  milliseconds: '1200',
  records: '2000000',
})
const { say, whole } = options
const [rounds, seconds, records] = [whole('rounds', 1), whole('milliseconds', 1) / 1_000, whole('records', 10_000)]

const TIMEOUT_MS = 60_000
const READ_BYTES = 100
const ROWS: readonly (readonly [title: string, task: Task, bytes: number])[] = [
  ['Sequential sends, median latency (ms)', 'latency', 100],
  ['Concurrent sends, 100 B (thousand/s)', 'singles', 100],
  ['Batches of 500, 1 KB (thousand/s)', 'batches', 1_000],
  ['Consume in a group, 100 B (thousand/s)', 'read', READ_BYTES],
  ['Import (ms)', 'import', 0],
]

/** Returns false if a client failed. */
async function compare(clients: readonly InstalledClient[], bootstrap: readonly string[]): Promise<boolean> {
  const others = clients.flatMap(({ name, title, version }) =>
    name.startsWith('millrace') ? [] : `${title} ${version}`,
  )
  const add = options.record('clients', 'Measure', others)
  await using client = createClient({ bootstrap })
  const newTopic = async (): Promise<string> => {
    const name = `bench-${crypto.randomUUID()}`
    await client.admin.createTopic({ name, partitions: 3 })
    return name
  }
  const [filled, producer] = [await newTopic(), client.producer()]
  const batch = Array.from({ length: 10_000 }, () => ({ topic: filled, value: payload(READ_BYTES) }))
  for (let written = 0; written < records; written += batch.length) await producer.sendAll(batch)
  let isOk = true
  for (let round = 1; round <= rounds; round++)
    for (const [title, task, bytes] of ROWS)
      for (const installed of round % 2 === 1 ? clients : clients.toReversed()) {
        const source = task === 'read' ? { topic: filled, records } : { topic: await newTopic(), records: 0 }
        const answer = await runProcess(installed, {
          task,
          bytes,
          bootstrap,
          seconds,
          ...source,
          installed: installed.module,
        })
        if (task !== 'read') await client.admin.deleteTopic(source.topic)
        say(`Round ${round} of ${rounds}, ${task}, ${installed.title}: ${'error' in answer ? answer.error : 'done'}`)
        if ('error' in answer) isOk = false
        else add(title, installed.title, answer.value)
      }
  await client.admin.deleteTopic(filled)
  return isOk
}

function runProcess({ driver }: InstalledClient, job: Job): Promise<Answer> {
  // A compile cache would hide the time that a program needs to load the client.
  const { NODE_COMPILE_CACHE: _, ...env } = process.env
  const child = fork(fileURLToPath(new URL(`drivers/${driver}.ts`, import.meta.url)), {
    env,
    // Silence the warning that kafkajs causes by setting timers with negative delays.
    execArgv: ['--disable-warning=TimeoutNegativeWarning'],
  })
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      resolve({ error: `no result after ${TIMEOUT_MS / 1_000} s` })
      child.kill('SIGKILL')
    }, TIMEOUT_MS)
    child.once('message', (answer) => resolve(answer as Answer))
    child.once('exit', (code, signal) => {
      clearTimeout(timer)
      resolve({ error: `its process ended with ${signal ?? `exit code ${code}`}` })
    })
    child.send(job)
  })
}

const clients: InstalledClient[] = []
for (const name of options.some('clients', Object.keys(CLIENTS))) clients.push(await install(name))
const bootstrap = options.values.bootstrap ?? (await startNode()).bootstrap
await options.finish(await compare(clients, bootstrap.split(',')))
