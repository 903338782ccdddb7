import { ErrorCode } from '@millrace/base'
import { type Acl, Operation, ResourceType, type ScramCredential } from '@millrace/security'
import { describe, expect, test } from 'vitest'
import { createImage, wasRemoved } from '../../src/index.ts'
import type { AclFilter } from '@millrace/security'
import { Harness, plain } from '../harness.ts'

const READ_ORDERS: Acl = {
  resourceType: ResourceType.TOPIC,
  resourceName: 'orders',
  pattern: 'literal',
  principal: 'User:ann',
  host: '*',
  operation: Operation.READ,
  permission: 'allow',
}
const EVERYTHING: AclFilter = {
  resourceType: null,
  resourceName: null,
  pattern: null,
  principal: null,
  host: null,
  operation: null,
  permission: null,
}
const CREDENTIAL: ScramCredential = {
  salt: new Uint8Array([1]),
  storedKey: new Uint8Array([2]),
  serverKey: new Uint8Array([3]),
  iterations: 4096,
}

describe('ACLs', () => {
  test('are stored once, and found by each filter that matches them', () => {
    const harness = new Harness()
    const deny: Acl = { ...READ_ORDERS, resourceName: 'or', pattern: 'prefixed', permission: 'deny' }
    const acls = [READ_ORDERS, deny, READ_ORDERS]
    expect(harness.ask({ kind: 'createAcls', acls }).map(({ error }) => error)).toEqual([0, 0, 0])
    expect([...harness.committed.acls]).toEqual([READ_ORDERS, deny])
    const remove = (filter: Partial<AclFilter>): readonly (readonly Acl[])[] =>
      harness.ask({ kind: 'deleteAcls', filters: [{ ...EVERYTHING, ...filter }] })
    expect(remove({ principal: 'User:bob' })).toEqual([[]])
    expect(remove({ resourceName: 'orders', pattern: 'literal' })).toEqual([[READ_ORDERS]])
    expect(remove({ resourceName: 'orders', pattern: 'match' })).toEqual([[deny]])
    expect(harness.committed.acls.size).toBe(0)
  })

  test('of one resource are found among many by filters that name it', () => {
    const harness = new Harness()
    const topic = ResourceType.TOPIC
    const patterns = [
      ['orders', 'literal'],
      ['orders', 'prefixed'],
      ['or', 'prefixed'],
      ['*', 'literal'],
      ['others', 'literal'],
    ] as const
    const acls = patterns.map(([resourceName, pattern]) => ({ ...READ_ORDERS, resourceName, pattern }))
    harness.ask({ kind: 'createAcls', acls: [...acls, { ...READ_ORDERS, resourceType: ResourceType.GROUP }] })
    const filters = ([null, 'literal', 'prefixed', 'match'] as const).map((pattern) => ({
      ...EVERYTHING,
      resourceType: topic,
      resourceName: 'orders',
      pattern,
    }))
    const found = harness
      .ask({ kind: 'deleteAcls', filters })
      .map((some) => some.map((acl) => `${acl.resourceName} ${acl.pattern}`).sort())
    expect(found).toEqual([
      ['orders literal', 'orders prefixed'],
      ['orders literal'],
      ['orders prefixed'],
      ['* literal', 'or prefixed', 'orders literal', 'orders prefixed'],
    ])
  })

  test('for an address are found by it in every notation', () => {
    const harness = new Harness()
    const rule = { ...READ_ORDERS, host: '0:0:0:0:0:0:0:1' }
    harness.ask({ kind: 'createAcls', acls: [rule] })
    expect(harness.ask({ kind: 'deleteAcls', filters: [{ ...EVERYTHING, host: '::1' }] })).toEqual([[rule]])
  })

  test('that match two filters are removed once and are in both results', () => {
    const harness = new Harness()
    harness.ask({ kind: 'createAcls', acls: [READ_ORDERS] })
    const filters = [EVERYTHING, { ...EVERYTHING, principal: 'User:ann' }]
    expect(harness.ask({ kind: 'deleteAcls', filters })).toEqual([[READ_ORDERS], [READ_ORDERS]])
    expect(harness.records).toHaveLength(1)
  })

  test.each([
    ['an empty name', { resourceName: '' }],
    ['another cluster', { resourceType: ResourceType.CLUSTER }],
    ['a principal without a type', { principal: 'ann' }],
    ['an empty host', { host: '' }],
    ['a name that is too long', { resourceName: 'x'.repeat(20_000) }],
  ])('with %s are refused, and the others are created', (_what, change) => {
    const harness = new Harness()
    const outcomes = harness.ask({ kind: 'createAcls', acls: [{ ...READ_ORDERS, ...change }, READ_ORDERS] })
    expect(outcomes).toMatchObject([{ error: ErrorCode.INVALID_REQUEST, message: /\w/ }, { error: 0 }])
    expect([...harness.image.acls]).toEqual([READ_ORDERS])
  })
})

describe('SCRAM credentials', () => {
  const change = (harness: Harness, ...changes: [string, ScramCredential | null, 256 | 512][]) =>
    harness.ask({
      kind: 'alterScramCredentials',
      changes: changes.map(([user, credential, bits]) => ({
        user,
        mechanism: `SCRAM-SHA-${bits}` as const,
        credential,
      })),
    })

  test('are stored for each mechanism and removed', () => {
    const harness = new Harness()
    const answer = change(harness, ['ann', CREDENTIAL, 256], ['ann', CREDENTIAL, 512])
    expect(answer).toEqual([{ user: 'ann', error: 0, message: null }])
    expect(harness.committed.scramCredential('ann', 'SCRAM-SHA-512')).toEqual(CREDENTIAL)
    change(harness, ['ann', null, 512])
    expect(harness.committed.scramCredential('ann', 'SCRAM-SHA-512')).toBeNull()
    expect(harness.committed.scramCredential('ann', 'SCRAM-SHA-256')).toEqual(CREDENTIAL)
  })

  test("leave a marker when a user's last credential is removed, permanently for a super user", () => {
    const harness = new Harness({
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:root;User:admin',
    })
    change(harness, ['admin', CREDENTIAL, 256], ['admin', CREDENTIAL, 512], ['ann', CREDENTIAL, 256])
    change(harness, ['admin', null, 512])
    const removed = (...users: string[]) => users.filter((user) => wasRemoved(harness.committed, user))
    expect(removed('admin', 'ann')).toEqual([])
    change(harness, ['admin', null, 256], ['ann', null, 256])
    expect(removed('admin', 'ann', 'bob')).toEqual(['admin', 'ann'])
    for (let at = 0; at < 1000; at++) {
      change(harness, [`program-${at}`, CREDENTIAL, 256])
      change(harness, [`program-${at}`, null, 256])
    }
    expect(removed('admin', 'ann', 'program-0', 'program-999')).toEqual(['admin', 'program-0', 'program-999'])
  })

  test('refresh the removal marker of a user who is removed again', () => {
    const harness = new Harness()
    const removeAgain = (user: string): void => {
      change(harness, [user, CREDENTIAL, 256])
      change(harness, [user, null, 256])
    }
    removeAgain('ann')
    for (let at = 0; at < 999; at++) removeAgain(`program-${at}`)
    removeAgain('ann')
    removeAgain('bob')
    const users = ['ann', 'bob', 'program-0', 'program-1']
    expect(users.filter((user) => wasRemoved(harness.committed, user))).toEqual(['ann', 'bob', 'program-1'])
  })

  test('leave a bounded number of markers when many users are removed at once', () => {
    const harness = new Harness()
    const users = Array.from({ length: 1001 }, (_, at) => `program-${at}`)
    for (const credential of [CREDENTIAL, null])
      change(harness, ...users.map((user): Parameters<typeof change>[1] => [user, credential, 256]))
    expect(users.filter((user) => !wasRemoved(harness.committed, user))).toEqual(['program-0'])
  })

  test('of a user change together or not at all', () => {
    const harness = new Harness()
    const weak = { ...CREDENTIAL, iterations: 4095 }
    const answer = change(harness, ['ann', CREDENTIAL, 256], ['ann', weak, 512], ['bob', CREDENTIAL, 256])
    expect(answer).toMatchObject([
      { user: 'ann', error: ErrorCode.UNACCEPTABLE_CREDENTIAL },
      { user: 'bob', error: 0 },
    ])
    expect([...harness.image.scramUsers.keys()]).toEqual(['bob'])
  })

  test('are refused when the request contradicts itself or removes what does not exist', () => {
    const harness = new Harness()
    const errors = (...changes: Parameters<typeof change>[1][]) => change(harness, ...changes).map(({ error }) => error)
    expect(errors(['ann', CREDENTIAL, 256], ['ann', CREDENTIAL, 256])).toEqual([ErrorCode.DUPLICATE_RESOURCE])
    expect(errors(['ann', null, 256])).toEqual([ErrorCode.RESOURCE_NOT_FOUND])
    expect(errors(['', CREDENTIAL, 256])).toEqual([ErrorCode.UNACCEPTABLE_CREDENTIAL])
    const unknown = { user: 'ann', mechanism: null, credential: CREDENTIAL }
    const [answer] = harness.ask({ kind: 'alterScramCredentials', changes: [unknown] })
    expect(answer?.error).toBe(ErrorCode.UNSUPPORTED_SASL_MECHANISM)
    expect(harness.image.scramUsers.size).toBe(0)
  })
})

describe('client quotas', () => {
  const alter = (harness: Harness, parts: Record<string, string | null>, limits: Record<string, number | null>) =>
    harness.ask({
      kind: 'alterQuotas',
      validateOnly: false,
      changes: [
        {
          entity: Object.entries(parts).map(([entityType, entityName]) => ({ entityType, entityName })),
          ops: Object.entries(limits).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null })),
        },
      ],
    })[0]?.error

  test('are stored for each entity, with the default as one, and removed', () => {
    const harness = new Harness()
    const before = harness.committed.quotas
    expect(
      alter(harness, { 'client-id': null, user: 'ann' }, { producer_byte_rate: 1000, request_percentage: 12.5 }),
    ).toBe(0)
    expect(harness.committed.quotas).not.toBe(before)
    const limits = new Map([
      ['producer_byte_rate', 1000],
      ['request_percentage', 12.5],
    ])
    expect([...harness.committed.quotas.values()]).toEqual([{ entity: { user: 'ann', clientId: null }, limits }])
    expect(
      alter(harness, { user: 'ann', 'client-id': null }, { producer_byte_rate: null, request_percentage: null }),
    ).toBe(0)
    expect(harness.committed.quotas.size).toBe(0)
  })

  test('of an address are the same in every notation', () => {
    const harness = new Harness()
    expect(alter(harness, { ip: '0:0:0:0:0:0:0:1' }, { connection_creation_rate: 5 })).toBe(0)
    expect(alter(harness, { ip: '::0001' }, { connection_creation_rate: 6 })).toBe(0)
    const limits = new Map([['connection_creation_rate', 6]])
    expect([...harness.committed.quotas.values()]).toEqual([{ entity: { ip: '::1' }, limits }])
    expect(alter(harness, { ip: '0:0:0:0:0:0:0:1' }, { connection_creation_rate: null })).toBe(0)
    expect(harness.committed.quotas.size).toBe(0)
  })

  test.each([
    ['no entity', {}, { producer_byte_rate: 1 }],
    ['an unknown entity', { group: 'g' }, { producer_byte_rate: 1 }],
    ['an address and a user', { ip: '1.2.3.4', user: 'u' }, { connection_creation_rate: 1 }],
    ['a host name as the address', { ip: 'example.com' }, { connection_creation_rate: 1 }],
    ['a limit of addresses for a user', { user: 'u' }, { connection_creation_rate: 1 }],
    ['an unknown limit', { user: 'u' }, { speed: 1 }],
    ['a fraction of a byte', { user: 'u' }, { producer_byte_rate: 1.5 }],
    ['a limit of 0', { user: 'u' }, { producer_byte_rate: 0 }],
    ['no number', { user: 'u' }, { request_percentage: Number.NaN }],
  ])('with %s are refused', (_what, entity, limits) => {
    const harness = new Harness()
    expect(alter(harness, entity, limits)).toBe(ErrorCode.INVALID_REQUEST)
    expect(harness.image.quotas.size).toBe(0)
  })
})

test('a snapshot has all ACLs, credentials and quotas', () => {
  const harness = new Harness()
  harness.ask({ kind: 'createAcls', acls: [READ_ORDERS, { ...READ_ORDERS, pattern: 'prefixed', host: '1.2.3.4' }] })
  harness.ask({
    kind: 'alterScramCredentials',
    changes: [{ user: 'ann', mechanism: 'SCRAM-SHA-256', credential: CREDENTIAL }],
  })
  const entity = [{ entityType: 'ip', entityName: null }]
  const ops = [{ key: 'connection_creation_rate', value: 5, remove: false }]
  harness.ask({ kind: 'alterQuotas', changes: [{ entity, ops }], validateOnly: false })
  const loaded = createImage()
  loaded.load(harness.index, harness.committed.snapshot())
  expect(plain(loaded)).toEqual(plain(harness.committed))
  expect(loaded.acls.size + loaded.scramUsers.size + loaded.quotas.size).toBe(4)
})
