// Compares Kafka clients for JavaScript against one in-memory node. Takes six minutes. Needs npm's registry.
import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { errorMessage } from '@millrace/base'
import { type Client, createClient } from '@millrace/client'
import { startNode } from '../../harness/cluster/dev-process.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import type { Answer, Job, Task } from './drivers/measure.ts'
import { CLIENTS, install, type InstalledClient } from './installed-clients.ts'
import { HEADER, recordSource, type Shape } from './payload.ts'

const USAGE = `npm run bench -- clients [options]

Confluent's client is compiled if its native library cannot be downloaded. A client that cannot be installed or fails
is left out, and the exit code is 1. Events have a key, a header and 100 to 2,000 bytes of JSON.

  --clients a,b          of ${Object.keys(CLIENTS).join(', ')} (default: all)
  --bootstrap HOST:PORT  another cluster
  --rounds 3             the clients take turns, each time in a new process
  --milliseconds 1200    the length of a measurement, after a warm-up of half of that
  --records 2000000      the number of records to consume (a quarter as many events)`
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
/** An event is about five times as large as the other records to consume. */
const RECORDS_PER_EVENT = 4
const FILL_RECORDS = 2_500
const ROWS: readonly (readonly [title: string, unit: string, task: Task, shape: Shape])[] = [
  ['Sequential sends', 'median ms', 'latency', 100],
  ['Concurrent sends, 100 B', 'thousand/s', 'singles', 100],
  ['Concurrent sends, events', 'thousand/s', 'singles', 'events'],
  ['Batches of 500, 1 KB', 'thousand/s', 'batches', 1_000],
  ['Consume in a group, 100 B', 'thousand/s', 'read', 100],
  ['Consume in a group, events', 'thousand/s', 'read', 'events'],
  ['Import', 'ms', 'import', 0],
]

/** Returns the failures. A client that fails has no figure for that round, and the others go on. */
async function compare(clients: readonly InstalledClient[], bootstrap: readonly string[]): Promise<string[]> {
  const others = clients.flatMap(({ name, title, version }) =>
    name.startsWith('millrace') ? [] : `${title} ${version}`,
  )
  const add = options.record('clients', 'Measure', others)
  const addCpu = options.details('clients-cpu', "The client's CPU time per record (µs)")
  await using client = createClient({ bootstrap })
  const failures: string[] = []
  for (const [title, unit, task, shape] of ROWS) {
    const filled = task === 'read' ? await filledTopic(client, shape) : null
    for (let round = 1; round <= rounds; round++)
      for (const installed of round % 2 === 1 ? clients : clients.toReversed()) {
        const source = filled ?? { topic: await newTopic(client), records: 0 }
        const job = { task, shape, bootstrap, seconds, ...source, installed: installed.module }
        const answer = await runProcess(installed, job)
        if (filled === null) await client.admin.deleteTopic(source.topic)
        const run = `${title}, round ${round} of ${rounds}, ${installed.title}`
        say(`${run}: ${'error' in answer ? answer.error : 'done'}`)
        if ('error' in answer) failures.push(`${run}: ${answer.error}`)
        else {
          add(`${title} (${unit})`, installed.title, answer.value)
          if (answer.cpuUs !== undefined) addCpu(title, installed.title, answer.cpuUs)
        }
      }
    if (filled !== null) await client.admin.deleteTopic(filled.topic)
  }
  return failures
}

async function newTopic(client: Client): Promise<string> {
  const name = `bench-${crypto.randomUUID()}`
  // The node would otherwise keep gigabytes of deleted topics in memory.
  await client.admin.createTopic({ name, partitions: 3, configs: { 'file.delete.delay.ms': '0' } })
  return name
}

async function filledTopic(client: Client, shape: Shape): Promise<Pick<Job, 'topic' | 'records'>> {
  const topic = await newTopic(client)
  const count = shape === 'events' ? Math.ceil(records / RECORDS_PER_EVENT) : records
  const batch = Array.from({ length: FILL_RECORDS }, recordSource(shape)).map(({ key, value, header }) => ({
    topic,
    key,
    value,
    headers: header === null ? {} : { [HEADER]: header },
  }))
  await using producer = client.producer()
  for (let written = 0; written < count; written += batch.length) await producer.sendAll(batch)
  return { topic, records: count }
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
const failures: string[] = []
for (const name of options.some('clients', Object.keys(CLIENTS)))
  await install(name).then(
    (installed) => clients.push(installed),
    (error: unknown) => failures.push(`${name} could not be installed: ${errorMessage(error)}`),
  )
const bootstrap = options.values.bootstrap ?? (await startNode()).bootstrap
failures.push(...(await compare(clients, bootstrap.split(','))))
for (const failure of failures) say(`Not measured: ${failure}`)
await options.finish(failures.length === 0)
