import type { Acl } from '@millrace/client'
import { expect, it } from 'vitest'
import type { AccessState } from '../src/pages/access/access-reading.ts'
import { buildView } from '../src/pages/access/access-page.ts'
import { aclRefusal } from '../src/pages/access/acl-panels.ts'
import { groupAcls, aclCommand, aclText } from '../src/pages/access/acls.ts'
import { requestFor, textOf } from './pages.ts'
import { finding, NOW_MS, snapshot } from './snapshot.ts'

function acl(change: Partial<Acl>): Acl {
  return {
    resourceType: 'topic',
    resourceName: 'orders',
    patternType: 'literal',
    principal: 'User:ann',
    host: '*',
    operation: 'read',
    permission: 'allow',
    ...change,
  }
}

const ACLS = [
  acl({}),
  acl({ operation: 'describe' }),
  acl({ principal: 'User:*', resourceName: 'news', patternType: 'prefixed' }),
  acl({ principal: 'User:mara', permission: 'deny', operation: 'delete', resourceName: '*' }),
]
const STATE: AccessState = {
  rules: ACLS,
  users: [{ user: 'ann', credentials: [{ mechanism: 'SCRAM-SHA-256', iterations: 8_192 }] }],
  quotas: [{ entity: { user: 'ann' }, quotas: { consumer_byte_rate: 2e6 } }],
}

function read(query: Readonly<Record<string, string>> = {}, state = STATE): string {
  return textOf(buildView(state, requestFor(snapshot(), { query })))
}

it('describes each ACL in words, and groups those that differ only in what they allow', () => {
  expect(groupAcls(ACLS).map(aclText)).toEqual([
    'everybody may read topics with prefix news',
    'ann may read and describe topic orders',
    'mara may not delete any topic',
  ])
})

it("shows a user's ACLs together with those for all users", () => {
  const text = read({ user: 'ann' })
  expect(text).toContain('2 ACLs apply to ann.')
  expect(text).toMatch(/everybody read topics with prefix news .* ann read and describe topic orders/)
  expect(text).not.toContain('mara')
  expect(read({ user: 'mara', on: 'orders' })).toMatch(/mara deny delete all topics/)
  expect(read({ user: 'bob', on: 'orders' })).toContain('No ACL applies to bob on orders.')
})

it('previews a new ACL and its command as soon as the form is complete', () => {
  expect(read({ change: 'add', user: 'ann', 'op-write': '1' })).not.toContain('millrace acl add')
  const text = read({ change: 'add', user: 'ann', 'op-read': '1', name: 'pay ments', prefixed: '1', type: 'group' })
  expect(text).toContain('ann may read groups with prefix pay ments.')
  expect(text).toContain('millrace acl add --group &#39;pay ments&#39; --prefixed --user ann --allow read')
  expect(text).toContain('This is the first ACL for')
})

it('refuses an ACL that can never match in its preview', async () => {
  const query = { change: 'add', user: 'bob', may: 'deny', 'op-read': '1', name: 'apple.*' }
  const request = requestFor(snapshot(), { query })
  const page = buildView(STATE, request, await aclRefusal(request))
  expect(textOf(page)).toMatch(/Not possible: The name .*apple\.\*.* matches no topic/)
  expect(page.main.text).not.toContain('action="/access/add"')
})

it('writes a name that begins with a dash so that it is not read as an option', () => {
  const [dashed] = groupAcls([acl({ resourceName: '-V', principal: 'User:--help' })])
  expect(dashed && aclCommand('add', dashed)).toBe('millrace acl add --topic=-V --user=--help --allow read')
})

it("previews the removal of an ACL, and warns if it is the user's own", () => {
  const [, acl] = groupAcls(ACLS)
  const text = read({ change: 'remove', rule: JSON.stringify(acl) })
  expect(text).toContain('Afterwards ann is denied access, unless another ACL allows it.')
  expect(text).toContain('millrace acl remove --topic orders --user ann --allow read,describe')
  expect(read({ change: 'remove', rule: '{"operations":[1]}' })).toContain('This ACL no longer exists.')
})

it('builds commands for cluster ACLs, host ACLs and deny ACLs', () => {
  const rule = {
    ...acl({ resourceType: 'cluster', resourceName: 'kafka-cluster', host: '10.0.0.1' }),
    permission: 'deny',
  }
  expect(groupAcls([rule as Acl]).map((group) => aclCommand('add', group))).toEqual([
    'millrace acl add --cluster --user ann --host 10.0.0.1 --deny read',
  ])
})

it('lists users with their quotas, and upcoming expirations', () => {
  expect(read()).toContain('1 SCRAM user, 4 ACLs.')
  expect(read()).toMatch(/ann SCRAM-SHA-256 consume rate 2 MB\/s/)
  const findings = [
    finding({
      kind: 'expires',
      message: 'The certificate of broker 2 expires in 24 days.',
      dueMs: NOW_MS + 24 * 86_400_000,
    }),
  ]
  expect(textOf(buildView(STATE, requestFor(snapshot({ findings }))))).toContain(
    '16 Jan 2027 The certificate of broker 2 expires',
  )
})

it('keeps the User: prefix for names that contain a colon', () => {
  const acls = [acl({ principal: 'User:spiffe://shop/web' })]
  const { main } = buildView({ ...STATE, rules: acls }, requestFor(snapshot()))
  expect(main.text).toContain('href="/access?user=User%3Aspiffe%3A%2F%2Fshop%2Fweb"')
  expect(read({ user: 'User:spiffe://shop/web' }, { ...STATE, rules: acls })).toContain('1 ACL applies to')
  expect(groupAcls(acls).map((acl) => aclCommand('remove', acl))).toEqual([
    'millrace acl remove --topic orders --user User:spiffe://shop/web --allow read',
  ])
})

it('says that a cluster without ACLs lets everybody do everything', () => {
  const why = 'This cluster has no authorizer: every client has full access.'
  const text = read({}, { ...STATE, rules: { why } })
  expect(text).toContain(why)
  expect(text).not.toContain('Create ACL')
})
