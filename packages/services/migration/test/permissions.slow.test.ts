import { copyFileSync } from 'node:fs'
import { type Acl, aclsFor, createClient, type MissingPermission, type NewAcl } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'
import { MemoryLogger } from '@millrace/runtime'
import type { TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { cutOver, failBack, movedTopics, moveProgress, planMove, promote, startMove } from '../src/index.ts'
import { errorsIn, ORDERS, smallCluster, sourceFile } from './sites.ts'

const NO_QUIET_PERIOD = { topics: [], quietMs: 0 }
const TO_COPY = aclsFor({ user: 'mover', kind: 'migration', topics: ['orders'] })
const TO_MOVE_BACK = aclsFor({ user: 'mover', kind: 'migration-back', topics: ['orders'] })
const OF_SHOP: Acl = {
  resourceType: 'topic',
  resourceName: 'orders',
  patternType: 'literal',
  principal: 'User:shop',
  host: '*',
  operation: 'read',
  permission: 'allow',
}

/** Starts a source cluster with a record, a group, an ACL and a quota, and grants `acls` to the user `mover`. */
async function securedSource(acls: readonly NewAcl[]): Promise<TestCluster> {
  const source = await smallCluster({ users: { mover: 'secret' }, acls: [...acls, OF_SHOP], topics: { orders: {} } })
  await source.send('orders', [{ value: 'one' }])
  await source.client.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 1 }])
  await source.client.admin.quotas.alter([{ entity: { user: 'shop' }, quotas: { producer_byte_rate: 1_000_000 } }])
  return source
}

function commandFor(acl: NewAcl): string {
  const resourceName = acl.resourceType === 'group' ? 'billing' : acl.resourceName
  return grantCommand('User:mover', { ...acl, resourceName } as MissingPermission)
}

test.for(TO_COPY)(
  'without $operation on the $resourceType, the brokers and promote name the ACL, and nothing is lost once it is granted',
  async (missing) => {
    await using source = await securedSource(TO_COPY.filter((acl) => acl !== missing))
    const log = new MemoryLogger()
    const properties = { 'migration.source.config': sourceFile(source.login('mover')) }
    await using target = await smallCluster({ acls: [], properties, log: () => log })
    await using mover = createClient(source.login('mover').connection)
    await startMove(source.client, target.client, { topics: [] })
    await expect.poll(() => target.advance('1s').then(() => errorsIn(log))).toContain(commandFor(missing))
    for (const isDryRun of [true, false]) {
      const { problems, promoted } = await promote(mover, target.client, { ...NO_QUIET_PERIOD, isDryRun })
      expect([problems.join('\n'), promoted]).toEqual([expect.stringContaining(commandFor(missing)), []])
    }

    await source.client.admin.acls.create([missing])
    await expect
      .poll(() => target.advance('1s').then(() => moveProgress(mover, target.client)))
      .toMatchObject([{ missing: 0 }])
    expect(await promote(mover, target.client, NO_QUIET_PERIOD)).toMatchObject({
      problems: [],
      groups: ['billing'],
      note: null,
    })
    expect(await target.client.admin.acls.list()).toContainEqual(OF_SHOP)
    expect(await target.client.admin.quotas.list()).toHaveLength(1)
  },
)

test('the brokers read their file again when the source rejects them, and miss no revoked ACL', async () => {
  await using source = await securedSource(TO_COPY)
  const { clientProperties } = source.login('mover')
  const file = sourceFile({ clientProperties })
  const log = new MemoryLogger()
  await using target = await smallCluster({ acls: [], properties: { 'migration.source.config': file }, log: () => log })
  const later = <T>(read: () => T) => expect.poll(() => target.advance('5s').then(read))
  await startMove(source.client, target.client, { topics: [] })
  await later(() => target.client.admin.acls.list()).toContainEqual(OF_SHOP)

  const { acls } = source.client.admin
  await acls.delete([{ principal: 'User:mover' }])
  await later(() => errorsIn(log)).toContain('User:mover is not authorized')
  await acls.delete([OF_SHOP])
  await source.send('orders', [{ value: 'two' }])
  copyFileSync(sourceFile(await source.addApplication({ user: 'next', kind: 'migration', topics: ['orders'] })), file)
  await later(() => moveProgress(source.client, target.client)).toMatchObject([{ missing: 0 }])
  await later(() => target.client.admin.acls.list()).not.toContainEqual(OF_SHOP)
})

test('the brokers begin to copy once their file has the right password', async () => {
  await using source = await securedSource(TO_COPY)
  const { clientProperties } = source.login('mover')
  const outdated = Object.entries(clientProperties).map(([key, value]) => [key, value.replace('secret', 'former')])
  const file = sourceFile({ clientProperties: Object.fromEntries(outdated) })
  const log = new MemoryLogger()
  await using target = await smallCluster({ properties: { 'migration.source.config': file }, log: () => log })
  const { topicId } = await source.client.admin.describeTopic('orders')
  await target.client.admin.createTopic({ name: 'orders', configs: { 'mirror.source': `${topicId}:orders` } })
  await expect.poll(() => target.advance('1s').then(() => errorsIn(log))).toMatch(/authenticat/i)
  copyFileSync(sourceFile({ clientProperties }), file)
  await expect
    .poll(() => target.advance('1s').then(() => moveProgress(source.client, target.client)))
    .toMatchObject([{ missing: 0 }])
})

test.for([true, false])(
  'a promotion waits for the ACL that fences the source, or for a waiver (%s)',
  async (fences) => {
    await using source = await securedSource(TO_COPY)
    const properties = { 'migration.source.config': sourceFile(source.login('mover')) }
    await using target = await smallCluster({ acls: [], properties })
    await using mover = createClient(source.login('mover').connection)
    await startMove(mover, target.client, { topics: ['orders'] })
    await expect.poll(() => moveProgress(mover, target.client)).toMatchObject([{ missing: 0 }])
    expect((await cutOver(mover, target.client, { ...NO_QUIET_PERIOD, isDryRun: true })).problems).toEqual([
      expect.stringMatching(/--allow alter-configs.*--without-fence$/s),
    ])
    if (fences)
      await source.client.admin.acls.create([{ ...OF_SHOP, principal: 'User:mover', operation: 'alter-configs' }])
    const { promoted } = await cutOver(mover, target.client, { ...NO_QUIET_PERIOD, fencesSource: fences })
    const [late] = await Promise.allSettled([source.send('orders', [{ value: 'late' }])])
    expect([promoted, late?.status]).toEqual([['orders'], fences ? 'rejected' : 'fulfilled'])
    await target.send('orders', [{ value: 'new' }])
  },
)

test('a promotion can be told to proceed without the ACLs, and says that they are missing', async () => {
  await using source = await securedSource(TO_COPY.filter(({ resourceType }) => resourceType !== 'cluster'))
  const properties = { 'migration.source.config': sourceFile(source.login('mover')) }
  await using target = await smallCluster({ acls: [], properties })
  await using mover = createClient(source.login('mover').connection)
  expect((await startMove(mover, target.client, { topics: ['orders', 'payroll'] })).refused).toEqual([
    { topic: 'payroll', problem: expect.stringContaining('--topic payroll --allow read') },
  ])
  await expect.poll(() => moveProgress(mover, target.client)).toMatchObject([{ missing: 0 }])
  expect((await promote(mover, target.client, NO_QUIET_PERIOD)).note).toContain('--ignore-acl-errors')
  expect(await promote(mover, target.client, { ...NO_QUIET_PERIOD, ignoresAclErrors: true })).toMatchObject({
    promoted: ['orders'],
    note: expect.stringContaining('ACLs cannot be copied'),
  })
})

test('moving back names each missing ACL, and returns everything once it has them all', async () => {
  await using source = await securedSource(TO_COPY)
  const properties = { 'migration.source.config': sourceFile(source.login('mover')) }
  await using target = await smallCluster({ acls: [], properties })
  await startMove(source.client, target.client, { topics: [] })
  await expect.poll(() => moveProgress(source.client, target.client)).toMatchObject([{ missing: 0 }])
  await promote(source.client, target.client, NO_QUIET_PERIOD)
  const topics = await movedTopics(target.client)
  const { acls } = source.client.admin
  await acls.delete([{ principal: 'User:mover' }])
  await acls.create(TO_MOVE_BACK)
  for (const [at, missing] of TO_MOVE_BACK.entries()) {
    await target.send('orders', [{ value: `new ${at}` }])
    await target.client.admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: at + 2 }])
    await using mover = createClient(source.login('mover').connection)
    const back = () => failBack({ source: mover, target: target.client }, topics, { quietMs: 0 })
    await acls.delete([missing])
    expect((await back()).problems.join('\n')).toContain(commandFor(missing))
    await acls.create([missing])
    expect(await back()).toMatchObject({ problems: [], groups: ['billing'] })
    expect(await source.client.admin.groups.offsets('billing')).toMatchObject([{ offset: at + 2 }])
  }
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
  const isGranted = ({ resourceType, operation }: NewAcl): boolean =>
    resourceType === 'topic' || (resourceType === 'cluster' && operation === 'describe')
  await admin.acls.create(TO_COPY.filter(isGranted))
  await using mover = createClient(source.login('mover').connection)
  const { notes } = await planMove(mover, target.client, { topics: [] })
  expect(notes).toContainEqual(
    expect.objectContaining({ kind: 'blocks', message: expect.stringContaining('of-others') }),
  )
  expect(await startMove(mover, target.client, { topics: [], withoutAcls: true })).toMatchObject({
    created: ['orders'],
  })
  const [entries = []] = await target.client.admin.configs.describe([{ type: 'broker' }])
  expect(Number(entries.find(({ name }) => name === 'producer.id.first')?.value)).toBeGreaterThanOrEqual(2 ** 41)
})
