import { type Application, aclsFor } from '@millrace/client'
import { expect, test } from 'vitest'
import { withAclWrites } from '../../src/pages/pipeline/acl-programs.ts'
import type { Program } from '../../src/pages/pipeline/program.ts'

function group(name: string, topic: string): Program {
  const texts = { tone: '', tasks: '', about: '', address: '' } as const
  return { ...texts, id: `group ${name}`, name, kind: 'readers', reads: [topic], writes: [], behindMs: null }
}

function flows(...applications: readonly Application[]): readonly string[] {
  const programs = [group('billing', 'orders'), group('mailer', 'emails')]
  const acls = applications.flatMap((application) => aclsFor(application))
  return withAclWrites(programs, acls, (topic) => topic !== 'hidden').map(
    ({ name, reads, writes }) => `${reads.join()} > ${name} > ${writes.join()}`,
  )
}

test('ACLs show producers, and what groups write', () => {
  expect(
    flows(
      { user: 'checkout', kind: 'producer', topics: ['orders', 'hidden'] },
      { user: 'b', kind: 'consumer', topics: ['orders'], group: 'billing', outputs: ['invoices', 'emails'] },
      { user: 'm', kind: 'queue', topics: ['emails'], group: 'mailer', deadLetterTopic: 'emails.dead' },
      { user: 'support', kind: 'send-back', topics: ['emails'], deadLetterTopic: 'emails.dead' },
    ),
  ).toEqual([
    'orders > billing > emails,invoices',
    'emails > mailer > emails.dead',
    ' > checkout > orders',
    'emails.dead > support > emails',
  ])
})

test('patterns, and users with several groups, add nothing', () => {
  expect(
    flows(
      { user: 'all', kind: 'producer', topics: ['*', 'orders*'] },
      { user: 'shared', kind: 'consumer', topics: ['orders'], group: 'billing', outputs: ['invoices'] },
      { user: 'shared', kind: 'consumer', topics: ['emails'], group: 'mailer' },
    ),
  ).toEqual(['orders > billing > ', 'emails > mailer > '])
})
