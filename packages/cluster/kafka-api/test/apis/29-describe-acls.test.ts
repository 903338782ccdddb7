import { ErrorCode } from '@millrace/base'
import { CreateAclsApi, DeleteAclsApi, DescribeAclsApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { harness } from '../harness.ts'

const FILTER = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}
const ACL = {
  resourceType: 2,
  resourceName: 't',
  resourcePatternType: 3,
  principal: 'User:a',
  host: '*',
  operation: 3,
  permissionType: 3,
}

describe('without an authorizer', () => {
  test.each([1, 2, 3])('ACLs are refused with SECURITY_DISABLED and a message in version %i', (version) => {
    const client = harness().connect()
    const refused = { errorCode: ErrorCode.SECURITY_DISABLED, errorMessage: expect.stringContaining('authorizer') }
    expect(client.ask(DescribeAclsApi, version, FILTER)).toMatchObject({ ...refused, resources: [] })
    expect(client.ask(CreateAclsApi, version, { creations: [ACL, ACL] }).results).toMatchObject([refused, refused])
    expect(client.ask(DeleteAclsApi, version, { filters: [FILTER] }).filterResults).toMatchObject([
      { ...refused, matchingAcls: [] },
    ])
  })
})

test('ACLs are grouped by the resource to which they apply', () => {
  const { broker, connect } = harness({
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    },
  })
  const rule = { resourceName: 't', principal: 'User:a', host: '*', permission: 'allow' } as const
  broker.image.acls.add({ ...rule, resourceType: 2, pattern: 'literal', operation: 3 })
  broker.image.acls.add({ ...rule, resourceType: 2, pattern: 'prefixed', operation: 3 })
  broker.image.acls.add({ ...rule, resourceType: 2, pattern: 'literal', operation: 4 })
  const client = connect()
  const all = client.ask(DescribeAclsApi, 3, FILTER).resources
  expect(all.map(({ patternType, acls }) => [patternType, acls.map(({ operation }) => operation)])).toEqual([
    [3, [3, 4]],
    [4, [3]],
  ])
  const { resources } = client.ask(DescribeAclsApi, 3, { ...FILTER, operation: 4 })
  expect(resources).toEqual([
    {
      resourceType: 2,
      resourceName: 't',
      patternType: 3,
      acls: [{ principal: 'User:a', host: '*', operation: 4, permissionType: 3 }],
    },
  ])
  expect(client.ask(DescribeAclsApi, 3, { ...FILTER, operation: 99 }).errorCode).toBe(ErrorCode.INVALID_REQUEST)
})
