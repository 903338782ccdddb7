import { createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import { ErrorCode } from '@millrace/base'
import { AlterClientQuotasApi, AlterUserScramCredentialsApi, CreateAclsApi, DeleteAclsApi } from '@millrace/protocol'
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

/** Creates a cluster with one broker that runs the current release. */
function upgraded(): { readonly cluster: Cluster; readonly broker: FakeBroker } {
  const { cluster } = Cluster.led()
  const broker = cluster.broker(1).join({ version: 3 })
  return { cluster, broker }
}

function credential(name: string, mechanism = 1) {
  const saltedPassword = pbkdf2Sync('secret', SALT, 4096, 32, 'sha256')
  return { deletions: [], upsertions: [{ name, mechanism, iterations: 4096, salt: SALT, saltedPassword }] }
}

test('ACLs are created, each with its own error, and removed with the filters of clients', () => {
  const { broker } = upgraded()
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
  const { cluster, broker } = upgraded()
  const request = credential('ann')
  expect(broker.forward(AlterUserScramCredentialsApi, 0, request).response?.results).toMatchObject([{ errorCode: 0 }])
  const salted = request.upsertions[0]?.saltedPassword as Buffer
  const keyed = (text: string): Buffer => createHmac('sha256', salted).update(text).digest()
  const stored = cluster.controller.image.scramCredential('ann', 'SCRAM-SHA-256')
  expect(Buffer.from(stored?.serverKey ?? [])).toEqual(keyed('Server Key'))
  expect(Buffer.from(stored?.storedKey ?? [])).toEqual(createHash('sha256').update(keyed('Client Key')).digest())
})

test('nothing is stored that a node of an older release cannot read, and the error names that node', () => {
  const { cluster, broker } = upgraded()
  const old = cluster.broker(2).join({ version: 2 })
  const refused = { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: expect.stringContaining('upgrade 2') }
  const quota = {
    entity: [{ entityType: 'user', entityName: 'ann' }],
    ops: [{ key: 'producer_byte_rate', value: 1, remove: false }],
  }
  const alter = (remove: boolean) =>
    broker.forward(AlterClientQuotasApi, 1, {
      entries: [{ ...quota, ops: quota.ops.map((op) => ({ ...op, remove })) }],
      validateOnly: false,
    }).response?.entries
  const before = cluster.quorum.index
  expect(broker.forward(CreateAclsApi, 3, { creations: [ACL] }).response?.results).toEqual([refused])
  expect(broker.forward(AlterUserScramCredentialsApi, 0, credential('a')).response?.results).toMatchObject([refused])
  expect(alter(false)).toMatchObject([refused])
  expect(alter(true)).toMatchObject([{ errorCode: 0 }])
  expect(cluster.quorum.index).toBe(before)
  expect(old.closed).toBeNull()
})

test('a controller of an older release counts, too', () => {
  const { cluster, broker } = upgraded()
  cluster.quorum.outdated = [101]
  const [result] = broker.forward(CreateAclsApi, 3, { creations: [ACL] }).response?.results ?? []
  expect(result?.errorMessage).toContain('upgrade 101')
})

test('a broker of an older release cannot register any more once there are such records', () => {
  const { cluster, broker } = upgraded()
  broker.forward(CreateAclsApi, 3, { creations: [ACL] })
  const old = cluster.broker(2)
  old.open({ version: 2 })
  cluster.time.pass(20)
  expect(old.last('registrationRefused')).toMatchObject({
    retriable: false,
    message: expect.stringContaining('upgrade'),
  })
  const current = cluster.broker(3)
  current.open({ version: 3 })
  current.register({ version: 3 })
  cluster.time.pass(20)
  expect(current.last('registered')).toBeDefined()
  expect(current.image.acls.size).toBe(1)
})
