import { HAS_SERVERS, startServer } from '@millrace/test-servers'
import { expect, it } from 'vitest'
import { postgres } from '../../../packages/connect/connect-postgres/src/index.ts'
import { ask, create, startCluster, startTestWorker } from '../../../packages/connect/connect/test/workers.ts'
import { connect, connectionSettings } from '../../src/harness/databases/connection.ts'

it.skipIf(!HAS_SERVERS)('a source with its own user and the standard ACLs repairs its topics', async () => {
  await using cluster = await startCluster({ nodes: 1, acls: [] })
  await using server = await startServer('postgres')
  await using sql = await connect('postgres', server)
  await sql.query('CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO items VALUES (1)')
  const own = await cluster.addApplication({
    kind: 'source-connector',
    user: 'shop',
    name: 'shop',
    group: 'connect',
    outputs: ['shop.*'],
  })
  const login = await cluster.addApplication({ kind: 'connector', user: 'connect', group: 'connect' })
  const converters = { 'key.converter': 'JsonConverter', 'value.converter': 'JsonConverter' }
  await using worker = await startTestWorker(cluster, {
    connectors: [postgres],
    properties: { ...login.clientProperties, ...converters },
  })
  await create(worker, 'shop', {
    'connector.class': 'postgres',
    ...connectionSettings(server),
    'database.dbname': server.settings['DATABASE'] ?? '',
    'topic.prefix': 'shop',
    'producer.override.sasl.jaas.config': own.clientProperties['sasl.jaas.config'] ?? '',
  })
  const operations = async (): Promise<string> =>
    (await cluster.records('shop.public.items')).map(({ value }) => /"op":"(.)"/.exec(String(value))?.[1]).join('')
  const status = async (): Promise<string> => JSON.stringify((await ask(worker, 'GET', '/connectors/shop/status')).body)
  await expect.poll(operations).toBe('r')
  await sql.query('TRUNCATE items')
  await expect.poll(operations).toBe('rd')
  // The topic is compacted, and must now accept records without a key.
  await sql.query('ALTER TABLE items DROP CONSTRAINT items_pkey; INSERT INTO items VALUES (2)')
  await expect.poll(operations).toMatch(/^rdc?t[rc]/)
  await expect.poll(status).toMatch(/"reading changes at [^;"]*"/)
})
