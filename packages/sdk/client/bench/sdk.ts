import { parseArgs } from 'node:util'
import { compareClients } from './compare.ts'
import { runLiveProfile } from './live/profile.ts'
import { startNode } from './node.ts'

const USAGE = `Compares the throughput and latency of the client with those of other clients, against the same cluster.

Usage: npm run bench -- [options]

  --bootstrap HOST:PORT,…  The cluster. Default: a node in memory, in its own process.
  --seconds N              The length of each measurement. Default 1.2.
  --json                   Prints the results as JSON.
  --live                   Compares consumers under live traffic instead, on three nodes that are 10 ms away.

Without --live:
  --clients all|NAME,…     Default: all.
  --rounds N               Default 3.
  --tasks NAME,…           For example latency,batches. Default: all but idle, which takes 35 s a client.
  --no-idempotence         Disables idempotence in the producers.

With --live, which exits with 1 if a mode of Millrace falls behind where kafkajs keeps up:
  --clients NAME,…         Default: millrace,millrace-kafkajs,kafkajs,confluent,platformatic.
  --modes NAME,…           Default: loop,run,queue,eachMessage,batches,runBatches,eachBatch,transactions.
  --rates N,…              Records per second. Default: 100,1000,10000.
  --seconds N              The length of each measurement. Default 4.

Confluent's client downloads a native library. Without access to GitHub, set CKJS_LINKING=dynamic to compile it.
`

const { values: options } = parseArgs({
  options: {
    bootstrap: { type: 'string' },
    seconds: { type: 'string' },
    live: { type: 'boolean', default: false },
    modes: { type: 'string' },
    rates: { type: 'string' },
    json: { type: 'boolean', default: false },
    clients: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    'no-idempotence': { type: 'boolean', default: false },
    tasks: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
if (options.help) {
  process.stdout.write(USAGE)
  process.exit(0)
}
const seconds = Number(options.seconds ?? 1.2)

for (const name of options.live ? (['bootstrap', 'tasks'] as const) : (['modes', 'rates'] as const))
  if (options[name] !== undefined)
    throw new Error(`--${name} cannot be used ${options.live ? 'with' : 'without'} --live.`)
const node = options.bootstrap === undefined && !options.live ? await startNode() : null
try {
  const bootstrap = (options.bootstrap ?? node?.bootstrap ?? '').split(',')
  const { clients = 'all', rounds, json, tasks } = options
  if (options.live) process.exitCode = (await runLiveProfile(options)) ? 0 : 1
  else
    await compareClients({
      bootstrap,
      clients,
      rounds: Number(rounds),
      seconds,
      json,
      tasks,
      idempotent: !options['no-idempotence'],
    })
} finally {
  await node?.stop()
}
