import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Properties, runSink } from '@millrace/connect'
import { afterAll, expect, it } from 'vitest'
import { elasticsearchSink } from '../src/index.ts'
import { FakeCluster } from './fake-cluster.ts'

const directory = mkdtempSync(join(tmpdir(), 'connect-elasticsearch-'))
const store = join(directory, 'store.jks')
writeFileSync(store, Buffer.from('feedfeed00000002', 'hex'))
afterAll(() => rmSync(directory, { recursive: true }))

const STREAM = { 'data.stream.type': 'logs', 'data.stream.dataset': 'web' }

it.each<[Properties, string]>([
  [{ 'connection.url': '' }, 'At least one URL'],
  [{ 'connection.url': 'http://[' }, 'Invalid URL'],
  [{ 'elastic.security.protocol': 'SSL' }, 'must begin with https://'],
  [{ 'connection.username': 'ada' }, 'needs both'],
  [{ 'proxy.host': 'proxy' }, 'proxy.host: This connector does not support it'],
  [{ ...STREAM, 'write.method': 'upsert' }, 'cannot be updated'],
  [{ ...STREAM, 'behavior.on.null.values': 'delete' }, 'cannot be deleted'],
  [{ 'topic.to.external.resource.mapping': 'a:b,a:c' }, 'The topic a has two names'],
  [{ topics: 'Orders,orders' }, 'The topics Orders and orders would share orders'],
  [{ 'topic.index.map': 'a' }, 'topic:name'],
  [{ 'elastic.https.ssl.truststore.location': store }, 'keytool -list -rfc'],
  [{ 'elastic.https.ssl.keystore.location': store }, 'keytool -importkeystore'],
  [{ 'elastic.https.ssl.keystore.location': join(directory, 'none') }, 'ENOENT'],
])('refuses %j', async (properties, message) => {
  await using cluster = await FakeCluster.start()
  const run = runSink(elasticsearchSink, { 'connection.url': cluster.url, ...properties })
  await expect(run).rejects.toThrow(message)
})

it('starts although the cluster does not answer', async () => {
  await using cluster = await FakeCluster.start()
  cluster.goAway()
  await using run = await runSink(elasticsearchSink, { 'connection.url': cluster.url })
  expect(run.reports.statuses).toEqual([])
})

/** Starts a fake server that handles all requests with `listener`. */
async function start(listener: RequestListener): Promise<{ readonly url: string; readonly server: Server }> {
  const server = createServer(listener)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, server }
}

it('rejects credentials that the cluster rejects', async () => {
  const error = { type: 'security_exception', reason: 'unable to authenticate user [ada]' }
  const { url, server } = await start((_, response) => response.writeHead(401).end(JSON.stringify({ error })))
  const login = { 'connection.username': 'ada', 'connection.password': 'wrong' }
  await expect(runSink(elasticsearchSink, { 'connection.url': url, ...login })).rejects.toThrow(error.reason)
  server.close()
})

it('starts even if validation times out', async () => {
  const { url, server } = await start(() => undefined)
  const hurried: typeof elasticsearchSink = {
    ...elasticsearchSink,
    validate: (config, context) =>
      elasticsearchSink.validate?.(config, { ...context, signal: AbortSignal.timeout(20) }) ?? [],
  }
  await using run = await runSink(hurried, { 'connection.url': url, 'read.timeout.ms': '60000' })
  expect(run.reports.statuses).toEqual([])
  server.close()
})
