import type { Acl } from '@millrace/client'
import { expect, test } from 'vitest'
import { scheduleAclProblem } from '../src/schedule-acls.ts'

/** Parses an ACL such as `allow ann write t 10.0.0.1`. The topic `s` stands for the schedule topic of `t`. */
function toAcl(text: string): Acl {
  const [permission, user, operation, topic = '', host = '*'] = text.split(' ')
  const name = topic === 's' ? '__scheduled.t' : topic
  const pattern = /.\*$/.test(name)
    ? { patternType: 'prefixed', resourceName: name.slice(0, -1) }
    : { patternType: 'literal', resourceName: name }
  return { resourceType: 'topic', ...pattern, principal: `User:${user}`, host, operation, permission } as Acl
}
const problem = (acls: string): string | null => scheduleAclProblem(acls.split(', ').map(toAcl), 't')

test.each([
  'allow ann write other',
  'allow ann write *',
  'allow ann write s, allow ann all t, allow bob write t',
  'allow ann read s, allow bob write t',
  'allow ann write s 10.0.0.1, allow * write t',
  'allow * write *, deny ann write t, deny ann all __scheduled.*',
])('with "%s", scheduling allows no more than writing', (acls) => {
  expect(problem(acls)).toBeNull()
})

test.each([
  ['allow ann write s', 'User:ann'],
  ['allow ann all __*, allow ann read t, allow bob write s', 'User:ann and User:bob'],
  ['allow * write s, allow ann write t', 'User:*'],
  ['allow * write *, deny ann write t', 'User:ann'],
  ['allow ann write s, allow ann write t 10.0.0.1', 'User:ann'],
  ['allow ann write *, deny * all t 10.0.0.1', 'User:ann from 10.0.0.1'],
  ['allow * write s 10.0.0.1, allow * write t, deny ann write t', 'User:ann from 10.0.0.1'],
])('with "%s", %s could write through the scheduler', (acls, who) => {
  expect(problem(acls)).toBe(`${who} may write to __scheduled.t, but not to t`)
})

test('a schedule topic without ACLs may be open to everyone', () => {
  expect(problem('allow ann write t')).toContain('allow.everyone.if.no.acl.found')
})
