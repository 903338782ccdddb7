import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Acl, createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import { moveProgress, planMove, promote, startMove } from '../src/index.ts'
import { smallCluster } from './sites.ts'

const RIGHTS = [
  ['topic', 'read'],
  ['topic', 'describe-configs'],
  ['group', 'describe'],
  ['cluster', 'describe'],
  ['cluster', 'describe-configs'],
] as const
type Right = (typeof RIGHTS)[number]

function aclOf([resourceType, operation]: Right): Acl {
  const resourceName = resourceType === 'cluster' ? 'kafka-cluster' : '*'
  return {
    resourceType,
    resourceName,
    patternType: 'literal',
    principal: 'User:mover',
    host: '*',
    operation,
    permission: 'allow',
  }
}

test('a source with TLS, SASL and ACLs needs to grant only the permissions that the manual names', async () => {
  await using source = await createTestCluster({
    users: { mover: 'secret' },
    properties: { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' },
  })
  const folder = mkdtempSync(join(tmpdir(), 'millrace-rights-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'ca.pem'), source.authority ?? '')
  const file = join(folder, 'source.properties')
  const settings = {
    'bootstrap.servers': source.bootstrap.join(),
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': join(folder, 'ca.pem'),
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="mover" password="secret";',
  }
  writeFileSync(
    file,
    Object.entries(settings)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(''),
  )
  await using target = await createTestCluster({ properties: { 'migration.source.config': file } })
  const { admin } = source.client
  await admin.createTopic({ name: 'orders' })
  await source.send('orders', [{ value: 'one' }])
  await admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
  await admin.acls.create(RIGHTS.map(aclOf))
  const tls = { ca: source.authority ?? '' }
  const sasl = { mechanism: 'PLAIN', username: 'mover', password: 'secret' } as const
  await using mover = createClient({ bootstrap: source.bootstrap, tls, sasl, retryTimeoutMs: 5_000 })
  const { notes } = await planMove(mover, target.client, { topics: [] })
  expect(notes.filter(({ kind }) => kind === 'blocks')).toEqual([])
  await startMove(mover, target.client, { topics: [] })
  await expect.poll(() => moveProgress(mover, target.client)).toMatchObject([{ name: 'orders', missing: 0 }])
  expect(await promote(mover, target.client, { topics: [], quietMs: 0 })).toMatchObject({ groups: ['billing'] })
})

test('a source that shows neither its brokers nor all groups can be copied, and the plan names the groups', async () => {
  await using source = await smallCluster({
    users: { mover: 'secret' },
    properties: { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' },
    topics: { orders: {} },
  })
  await using target = await smallCluster()
  const { admin } = source.client
  await admin.configs.alter([{ type: 'broker', changes: { 'producer.id.first': String(2 ** 40) } }])
  await admin.groups.alterOffsets('of-others', [{ topic: 'orders', partition: 0, offset: 0 }])
  await admin.acls.create([0, 1, 3].map((at) => aclOf(RIGHTS[at] as Right)))
  const sasl = { mechanism: 'PLAIN', username: 'mover', password: 'secret' } as const
  await using mover = createClient({ bootstrap: source.bootstrap, tls: { ca: source.authority ?? '' }, sasl })
  const { notes } = await planMove(mover, target.client, { topics: [] })
  expect(notes).toContainEqual(
    expect.objectContaining({ kind: 'blocks', message: expect.stringContaining('of-others') }),
  )
  expect(await startMove(mover, target.client, { topics: [] })).toMatchObject({ created: ['orders'] })
  const [entries = []] = await target.client.admin.configs.describe([{ type: 'broker' }])
  expect(Number(entries.find(({ name }) => name === 'producer.id.first')?.value)).toBeGreaterThanOrEqual(2 ** 41)
})
