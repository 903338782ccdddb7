import { expect, test } from 'vitest'
import { startMove } from '../src/index.ts'
import { besides, smallCluster } from './sites.ts'

test('protected topics are copied to a cluster without an authorizer only on request', async () => {
  const acl = { resourceType: 'topic', resourceName: 'pay', principal: 'User:payroll', operation: 'read' } as const
  await using source = await smallCluster({ users: { payroll: 'secret' }, acls: [acl], topics: { pay: {} } })
  await using target = await besides(source)

  await expect(startMove(source.client, target.client, { topics: ['pay'] })).rejects.toThrow('this cluster has none')
  expect((await target.client.admin.listTopics()).map(({ name }) => name)).not.toContain('pay')

  const accepted = await startMove(source.client, target.client, { topics: ['pay'], withoutAcls: true })
  expect(accepted.created).toEqual(['pay'])
})
