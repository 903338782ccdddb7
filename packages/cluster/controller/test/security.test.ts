import { createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import { AlterUserScramCredentialsApi, CreateAclsApi, DeleteAclsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { Cluster } from './cluster.ts'
import type { FakeBroker } from './cluster.ts'

const ACL = {
  resourceType: 2,
  resourceName: 't',
  resourcePatternType: 3,
  principal: 'User:ann',
  host: '*',
  operation: 3,
  permissionType: 3,
}
const FILTER = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}
const SALT = Buffer.from('salt')

/** Creates a cluster with one broker. */
function withBroker(): { readonly cluster: Cluster; readonly broker: FakeBroker } {
  const { cluster } = Cluster.led()
  const broker = cluster.broker(1).join()
  return { cluster, broker }
}

function credential(name: string, mechanism = 1) {
  const saltedPassword = pbkdf2Sync('secret', SALT, 4096, 32, 'sha256')
  return { deletions: [], upsertions: [{ name, mechanism, iterations: 4096, salt: SALT, saltedPassword }] }
}

test('ACLs are created, each with its own error, and removed with the filters of clients', () => {
  const { broker } = withBroker()
  const creations = [{ ...ACL, resourceType: 1 }, ACL, { ...ACL, operation: 99 }, { ...ACL, resourceName: '' }]
  const created = broker.forward(CreateAclsApi, 3, { creations }).response?.results
  expect(created?.map(({ errorCode }) => errorCode)).toEqual([42, 0, 42, 42])
  expect(created?.[0]?.errorMessage).toContain('resource type')
  const filters = [{ ...FILTER, permissionType: 9 }, FILTER]
  const [unknown, all] = broker.forward(DeleteAclsApi, 3, { filters }).response?.filterResults ?? []
  expect(unknown).toMatchObject({ errorCode: 42, matchingAcls: [] })
  const { resourcePatternType: patternType, ...rest } = ACL
  expect(all).toEqual({
    errorCode: 0,
    errorMessage: null,
    matchingAcls: [{ errorCode: 0, errorMessage: null, ...rest, patternType }],
  })
})

test('a credential has the keys of RFC 5802, and not the salted password', () => {
  const { cluster, broker } = withBroker()
  const request = credential('ann')
  expect(broker.forward(AlterUserScramCredentialsApi, 0, request).response?.results).toMatchObject([{ errorCode: 0 }])
  const salted = request.upsertions[0]?.saltedPassword as Buffer
  const keyed = (text: string): Buffer => createHmac('sha256', salted).update(text).digest()
  const stored = cluster.controller.image.scramCredential('ann', 'SCRAM-SHA-256')
  expect(Buffer.from(stored?.serverKey ?? [])).toEqual(keyed('Server Key'))
  expect(Buffer.from(stored?.storedKey ?? [])).toEqual(createHash('sha256').update(keyed('Client Key')).digest())
})
