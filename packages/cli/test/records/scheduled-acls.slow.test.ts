import { aclsFor, createClient, type NewAcl } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { connectTo, jsonLines, run } from '../command.ts'

const allow = (user: string, operation: NewAcl['operation'], resourceName: string): NewAcl => ({
  resourceType: 'topic',
  resourceName,
  principal: `User:${user}`,
  operation,
})
const cluster = await createTestCluster({
  topics: { emails: {} },
  users: { writer: 'pass', reader: 'pass', outsider: 'pass', operator: 'pass' },
  acls: [
    allow('writer', 'write', 'emails'),
    allow('reader', 'read', 'emails'),
    allow('outsider', 'describe', 'emails'),
    allow('outsider', 'all', '__scheduled.emails'),
    allow('operator', 'read', 'emails'),
    ...aclsFor({ user: 'operator', kind: 'producer', topics: ['emails'], transactionalId: 'millrace-release-emails' }),
  ],
  timeoutMs: 60_000,
})
afterAll(() => cluster.close())

const as = (user: string, line: string) => run([...line.split(' '), ...connectTo(cluster.login(user))])
const schedule = (user: string, id: string) =>
  as(user, `produce emails --value ${id} --deliver-after 1h --schedule-id ${id}`)
const waiting = async () =>
  jsonLines(await as('reader', 'scheduled list emails --json')).map((entry) => entry['scheduleId'])
const DENIED = { code: 1, stderr: expect.stringContaining('is not authorized') }

test('write on the target allows scheduling and cancelling, and an ACL on the schedule topic allows nothing', async () => {
  for (const id of ['kept', 'cancelled']) expect(await schedule('writer', id)).toMatchObject({ code: 0 })
  expect(await as('writer', 'scheduled cancel emails cancelled --yes')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('The IDs were not checked'),
  })
  for (const user of ['reader', 'outsider']) {
    expect(await schedule(user, 'denied')).toMatchObject(DENIED)
    expect(await as(user, 'scheduled cancel emails kept --yes')).toMatchObject(DENIED)
    expect(await as(user, 'scheduled release emails kept --yes')).toMatchObject(DENIED)
  }
  await using outsider = createClient(cluster.login('outsider').connection)
  const direct = { topic: '__scheduled.emails', key: 'direct', value: 'x', headers: { 'millrace-deliver-after': '0' } }
  await expect(outsider.producer().send(direct)).rejects.toThrow('is not authorized')
  expect(await waiting()).toEqual(['kept'])

  for (const user of ['writer', 'outsider']) expect(await as(user, 'scheduled show emails kept')).toMatchObject(DENIED)
  expect((await as('writer', 'scheduled list')).stderr).toContain('Topic emails is omitted')
  expect(await as('operator', 'scheduled release emails kept --yes')).toMatchObject({ code: 0 })
  expect(await cluster.records('emails', { count: 1 })).toMatchObject([{ value: 'kept' }])
})

test('millrace scheduler does not start without the ACLs of the cluster', async () => {
  expect(await as('writer', 'scheduler emails')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('The scheduler cannot check who may schedule'),
  })
})
