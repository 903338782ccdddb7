// Shuts clusters down in every possible way. Afterwards, nothing may keep the process alive.
import { createClient } from '@millrace/client'
import { createTestCluster, freePorts, type TestCluster } from '../../src/index.ts'

const TOPIC = 'orders'

/** Uses all parts of a separate client, and leaves a consumer waiting for more records. */
async function use(cluster: TestCluster): Promise<void> {
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic({ name: TOPIC })
  await client.producer().send({ topic: TOPIC, value: 'x' })
  for await (const _ of client.consumer({ assign: [{ topic: TOPIC }] })) break
  const waiting = client.consumer({ assign: [{ topic: TOPIC, from: 'latest' }], maxWaitMs: 20_000 })
  void waiting[Symbol.asyncIterator]().next()
  await client.admin.groups.list()
  for (const url of cluster.http) await (await fetch(`${url}/metrics`)).text()
}

const ENDINGS: Readonly<Record<string, () => Promise<void>>> = {
  close: async () => {
    const cluster = await createTestCluster({ nodes: 3, http: true })
    await use(cluster)
    await cluster.close()
  },
  'await using': async () => {
    await using cluster = await createTestCluster()
    await use(cluster)
  },
  'kill while a node starts': async () => {
    await using cluster = await createTestCluster({ nodes: 3 })
    cluster.kill(2)
    const started = cluster.start(2).catch((error: Error) => process.stdout.write(`${error.message}\n`))
    cluster.kill(2)
    await started
  },
  'failed start': async () => {
    // Only one node can use the port, so the others fail to start.
    const [port] = await freePorts(1)
    const properties = { 'http.listener': `127.0.0.1:${port}` }
    const failure = await createTestCluster({ nodes: 3, properties }).catch((error: Error) => error)
    process.stdout.write(`${(failure as Error).message.replace(String(port), 'PORT')}\n`)
  },
}

for (const [name, end] of Object.entries(ENDINGS)) {
  process.stdout.write(`${name}\n`)
  await end()
}
process.stdout.write('all closed\n')
// Counts ticks, not time, because the machine may be busy.
let ticks = 0
setInterval(() => ++ticks === 800 && process.stdout.write('and still there\n') && process.exit(1), 5).unref()
