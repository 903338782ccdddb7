import { ErrorCode } from '@millrace/base'
import { DescribeClientQuotasApi } from '@millrace/protocol'
import { type QuotaEntity, quotaKey } from '@millrace/security'
import { expect, test } from 'vitest'
import { harness } from '../harness.ts'

interface Component {
  readonly entityType: string
  readonly matchType: number
  readonly match: string | null
}

const QUOTAS: readonly QuotaEntity[] = [
  { user: 'ann' },
  { user: null },
  { user: 'ann', clientId: 'app' },
  { ip: '1.2.3.4' },
  { ip: '::1' },
]
const any = (entityType: string): Component => ({ entityType, matchType: 2, match: null })
const exact = (entityType: string, match: string): Component => ({ entityType, matchType: 0, match })

function describeQuotas(version: number, components: readonly Component[], strict = false) {
  const { broker, connect } = harness()
  for (const entity of QUOTAS)
    broker.image.quotas.set(quotaKey(entity), { entity, limits: new Map([['request_percentage', 50.5]]) })
  return connect().ask(DescribeClientQuotasApi, version, { components: [...components], strict })
}

test.each([0, 1])('a filter matches by name, by default and by any name in version %i', (version) => {
  const found = (components: readonly Component[], strict?: boolean) =>
    describeQuotas(version, components, strict).entries?.map(({ entity }) =>
      entity.map(({ entityType, entityName }) => `${entityType}=${entityName}`).join(),
    )
  expect(found([])).toEqual(['user=ann', 'user=null', 'user=ann,client-id=app', 'ip=1.2.3.4', 'ip=::1'])
  expect(found([exact('ip', '0:0:0:0:0:0:0:1')])).toEqual(['ip=::1'])
  expect(found([any('user')])).toEqual(['user=ann', 'user=null', 'user=ann,client-id=app'])
  expect(found([exact('user', 'ann')])).toEqual(['user=ann', 'user=ann,client-id=app'])
  expect(found([exact('user', 'ann')], true)).toEqual(['user=ann'])
  expect(found([{ entityType: 'user', matchType: 1, match: null }])).toEqual(['user=null'])
  expect(found([any('client-id'), any('user')], true)).toEqual(['user=ann,client-id=app'])
  expect(describeQuotas(version, [any('ip')]).entries?.[0]?.values).toEqual([
    { key: 'request_percentage', value: 50.5 },
  ])
})

test.each([
  ['no entity type', [any('')]],
  ['an entity type twice', [any('user'), any('user')]],
  ['an address and a user', [any('ip'), any('user')]],
  ['an exact match without a name', [{ entityType: 'user', matchType: 0, match: null }]],
  ['any match with a name', [{ entityType: 'user', matchType: 2, match: 'a' }]],
  ['an unknown match type', [{ entityType: 'user', matchType: 3, match: null }]],
])('a filter that has %s is INVALID_REQUEST', (_what, components) => {
  const answer = describeQuotas(1, components)
  expect(answer).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST, entries: null })
  expect(answer.errorMessage).toMatch(/\w/)
})

test('a filter for an unknown entity type is UNSUPPORTED_VERSION', () => {
  expect(describeQuotas(1, [any('group')])).toMatchObject({ errorCode: ErrorCode.UNSUPPORTED_VERSION, entries: null })
})
