import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Properties, runSink, type SinkRun } from '@millrace/connect'
import { afterAll, expect, it, vi } from 'vitest'
import { elasticsearchSink } from '../src/index.ts'
import { CERTIFICATE, KEY } from './certificate.ts'
import { FakeCluster } from './fake-cluster.ts'

const directory = mkdtempSync(join(tmpdir(), 'connect-elasticsearch-tls-'))
const [trusted, own] = [join(directory, 'trusted.pem'), join(directory, 'own.pem')]
writeFileSync(trusted, CERTIFICATE)
writeFileSync(own, CERTIFICATE + KEY)
afterAll(() => rmSync(directory, { recursive: true }))

/** TLS options for a server that accepts only clients with the test certificate. */
const SERVER = { cert: CERTIFICATE, key: KEY, ca: CERTIFICATE, requestCert: true, rejectUnauthorized: true }
const TRUSTED = { 'elastic.https.ssl.truststore.location': trusted }
const KNOWN = { 'elastic.https.ssl.keystore.location': own }
const ANY_NAME = { 'elastic.https.ssl.endpoint.identification.algorithm': '' }

async function write(url: string, properties: Properties): Promise<SinkRun> {
  const sink = await runSink(elasticsearchSink, { 'connection.url': url, 'key.ignore': 'true', ...properties })
  let isWritten = false
  sink.put([{ topic: 't', value: { schema: null, value: { n: 1 } } }]).then(
    () => (isWritten = true),
    () => undefined,
  )
  // Wait for either a write or a status message. If the sink cannot connect, it keeps waiting and reports the reason in
  // its status.
  await vi.waitUntil(() => isWritten || sink.reports.statuses.length > 0, { timeout: 60_000 })
  return sink
}

it('presents its certificate to a trusted server', async () => {
  await using cluster = await FakeCluster.start(undefined, SERVER)
  await using sink = await write(cluster.url, { ...TRUSTED, ...KNOWN })
  expect(sink.reports.statuses).toEqual([])
  expect(cluster.written).toHaveLength(1)
})

it('can disable hostname verification', async () => {
  await using cluster = await FakeCluster.start(undefined, SERVER)
  const url = cluster.url.replace('127.0.0.1', 'localhost')
  await using sink = await write(url, { ...TRUSTED, ...KNOWN, ...ANY_NAME })
  expect(sink.reports.statuses).toEqual([])
  expect(cluster.written).toHaveLength(1)
})

it.each<[string, Properties, string]>([
  ['127.0.0.1', KNOWN, 'self-signed certificate'],
  ['localhost', { ...TRUSTED, ...KNOWN }, "does not match certificate's altnames"],
  ['127.0.0.1', TRUSTED, 'certificate required'],
])('writes nothing to %s with %j', async (host, properties, reason) => {
  await using cluster = await FakeCluster.start(undefined, SERVER)
  const sink = await write(cluster.url.replace('127.0.0.1', host), properties)
  expect(sink.reports.statuses[0]).toContain(reason)
  expect(cluster.written).toEqual([])
  await sink.stop()
})
