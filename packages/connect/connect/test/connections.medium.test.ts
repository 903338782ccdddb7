import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FakeRegistry } from '../../../sdk/registry/test/fake-registry.ts'
import { Connections } from '../src/connections.ts'
import type { Properties } from '../src/connector.ts'
import { converterOf } from '../src/converters/converters.ts'
import { fileSink } from '../src/file/file-sink.ts'
import { readWorkerConfig } from '../src/settings/worker-config.ts'
import { startWorker } from '../src/worker/worker.ts'
import { LOG } from './logs.ts'
import { ask, startCluster, workerProperties } from './workers.ts'

const jaas = (user: string): string =>
  `org.apache.kafka.common.security.plain.PlainLoginModule required username="${user}" password="${user}-secret";`
const SECURED = { 'security.protocol': 'SASL_SSL', 'sasl.mechanism': 'PLAIN', 'sasl.jaas.config': jaas('worker') }
const AVRO = { 'value.converter': 'AvroConverter', 'value.converter.schema.registry.url': 'https://127.0.0.1:1' }

/** Builds the connections for a worker and a sink. No cluster is needed, because clients connect lazily. */
async function open(worker: Properties, connector: Properties = {}) {
  const properties = workerProperties(['127.0.0.1:1'], worker)
  const connections = await Connections.read(readWorkerConfig(properties).config)
  try {
    await using connection = await connections.open(fileSink, connector)
    return converterOf('value', connector, properties, connection.registries.value).converter
  } finally {
    await connections.close()
  }
}

describe('a security setting that cannot be honoured is an error', () => {
  it.each<[Properties, string]>([
    [{ 'securty.protocol': 'SSL' }, 'securty.protocol is unknown'],
    [{ ...SECURED, 'ssl.trustore.location': 'ca.pem' }, 'ssl.trustore.location is not supported'],
    [{ ...SECURED, 'producer.sasl.jass.config': jaas('a') }, 'producer.sasl.jass.config is not supported'],
    [{ ...SECURED, 'producers.sasl.jaas.config': jaas('a') }, 'Write producer.sasl.jaas.config'],
    [{ ...SECURED, 'consumer.override.sasl.jaas.config': jaas('a') }, 'Write consumer.sasl.jaas.config'],
    [{ 'security.protocol': 'SSL', 'admin.sasl.jaas.config': jaas('a') }, 'admin.sasl.jaas.config'],
    [{ 'basic.auth.user.info': 'a:b' }, 'schema.registry.url is missing'],
  ])('of a worker: %o', async (worker, message) => {
    await expect(open(worker)).rejects.toThrow(message)
  })

  it.each<[Properties, string]>([
    [{ 'consumer.sasl.jaas.config': jaas('a') }, 'Write consumer.override.sasl.jaas.config'],
    [{ 'consumer.overide.sasl.jaas.config': jaas('a') }, 'Write consumer.override.sasl.jaas.config'],
    [{ 'sasl.jaas.config': jaas('a') }, 'sasl.jaas.config would have no effect'],
    [{ 'consumer.override.ssl.keystore.locaton': 'a' }, 'consumer.override.ssl.keystore.locaton is not supported'],
    [
      { 'admin.override.sasl.jaas.config': jaas('a'), 'admin.override.bootstrap.servers': '127.0.0.1:2' },
      'other brokers',
    ],
    [{ ...AVRO, 'value.converter.ssl.truststore.location': 'a' }, 'value.converter.ssl.truststore.location'],
    [{ ...AVRO, 'value.converter.basic.auth.userinfo': 'a:b' }, 'value.converter.basic.auth.userinfo'],
  ])('of a connector: %o', async (connector, message) => {
    await expect(open(SECURED, connector)).rejects.toThrow(message)
  })

  it('an override that the policy forbids', async () => {
    const login = { 'consumer.override.sasl.jaas.config': jaas('a') }
    const under = (policy: string, connector: Properties) =>
      open({ ...SECURED, 'connector.client.config.override.policy': policy }, connector)
    await expect(under('Principal', login)).resolves.not.toBeNull()
    await expect(under('Principal', { 'consumer.override.group.id': 'a' })).rejects.toThrow('does not allow')
    await expect(under('None', login)).rejects.toThrow('does not allow')
  })

  it('connection options beside connection settings', () => {
    expect(() => readWorkerConfig(workerProperties(['127.0.0.1:1']), { bootstrap: ['127.0.0.1:2'] })).toThrow('both')
  })
})

it("sends a connector's login to the worker's registry, and to another one only on request", async () => {
  await using server = await FakeRegistry.start()
  const seen = async (worker: Properties, own: Properties): Promise<unknown> => {
    const connector = { 'value.converter': 'AvroConverter', 'consumer.override.sasl.jaas.config': jaas('sink'), ...own }
    await (await open({ ...SECURED, ...worker }, connector))?.encode('orders', { schema: null, value: 'a' })
    return server.authorizations.at(-1) ?? null
  }
  const [shared, own] = [{ 'schema.registry.url': server.url }, { 'value.converter.schema.registry.url': server.url }]
  const inherit = { 'value.converter.basic.auth.credentials.source': 'SASL_INHERIT' }
  const other = { 'schema.registry.url': 'https://127.0.0.1:1', 'basic.auth.user.info': 'shared:secret' }
  expect(await seen(other, own)).toBeNull()
  expect(await seen(shared, {})).toBe(`Basic ${btoa('sink:sink-secret')}`)
  expect(await seen({ ...other, ...shared }, {})).toBe(`Basic ${btoa('shared:secret')}`)
  expect(await seen(other, { ...own, ...inherit })).toBe(`Basic ${btoa('sink:sink-secret')}`)
})

describe('a worker with connection options from code', () => {
  let cluster: TestCluster
  beforeAll(async () => {
    cluster = await startCluster({ nodes: 1, acls: [], users: { sink: 'sink-secret' } })
  })
  afterAll(() => cluster.close())

  it("reads a sink's offsets as that connector's user, and shows none of its secrets", async () => {
    const { connection } = await cluster.addApplication({ kind: 'connector', group: 'connect' })
    await cluster.addApplication({ kind: 'sink-connector', user: 'sink', name: 'copy', topics: ['notes'] })
    const { 'bootstrap.servers': _, ...properties } = workerProperties([])
    await using worker = await startWorker({ config: readWorkerConfig(properties, connection).config, log: LOG })
    const config = { 'connector.class': 'file-sink', topics: 'notes', 'consumer.override.sasl.mechanism': 'PLAIN' }
    const create = (login: string) =>
      ask(worker, 'POST', '/connectors', {
        name: 'copy',
        config: { ...config, 'consumer.override.sasl.jaas.config': login },
        initial_state: 'STOPPED',
      })
    const answers = [await create(jaas('sink').slice(0, -1)), await create(jaas('sink'))]
    answers.push(await ask(worker, 'GET', '/connectors/copy/offsets'))
    expect(answers).toMatchObject([{ status: 400 }, { status: 201 }, { status: 200, body: { offsets: [] } }])
    expect(JSON.stringify(answers)).not.toContain('sink-secret')
  })
})
