// Tests the removal of a few of the shop's ACLs: before a service's first start, before a restart, and under load.
// `npm run e2e -- shop-acls` tests every ACL, with a 30 s limit each.
import { expect, it, onTestFinished } from 'vitest'
import { AclTrial, namesAcl, type Removal, REMOVALS } from '../../src/features/shop-acls/removals.ts'
import { HAS_DATABASE } from './run.ts'

const NAMES = [
  'emails alter-configs group emails',
  'revenue describe-configs topic revenue',
  'billing write topic invoices',
  'support write topic emails',
]

function removal(name: string): Removal {
  const found = REMOVALS.find((candidate) => candidate.name === name)
  if (found === undefined) throw new Error(`the shop has no ACL "${name}"`)
  return found
}

it.skipIf(!HAS_DATABASE)(
  'a service names its missing ACL, and skips nothing once it is granted',
  { timeout: 900_000 },
  async () => {
    const trial = new AclTrial({ timeoutMs: 120_000 })
    onTestFinished(() => trial.close())
    const { outcomes, verdict } = await trial.run(NAMES.map(removal))
    expect(outcomes.map(({ name }) => name)).toEqual(NAMES)
    expect(outcomes.filter(({ namedAfterMs }) => namedAfterMs === null)).toEqual([])
    expect(verdict.problems).toEqual([])
  },
)

it('only the command that grants exactly the missing ACL counts as reporting it', () => {
  const { acl } = removal('billing write topic invoices')
  const message =
    'User:billing is not authorized. Grant it with: millrace acl add --user billing --topic invoices --allow write'
  expect(namesAcl(message, acl)).toBe(true)
  for (const [right, wrong] of [
    ['User:billing', 'the user'],
    ['--user billing', '--user emails'],
    ['--topic', '--group'],
    ['invoices', 'invoices-2'],
    ['write', 'describe'],
  ] as const)
    expect(namesAcl(message.replace(right, wrong), acl)).toBe(false)
})
