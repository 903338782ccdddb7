import { expect, test } from 'vitest'
import { parsePrincipalMapping } from '../src/index.ts'

function mapped(rules: string, subject: string): string | null {
  const mapping = parsePrincipalMapping(rules)
  if (typeof mapping === 'string') throw new Error(mapping)
  return mapping.principalName(subject)
}

/** These cases come from Kafka's documentation and KIP-371. */
test.each([
  ['DEFAULT', 'CN=kafka1,OU=SME,O=mycp,L=Fulton,ST=MD,C=US', 'CN=kafka1,OU=SME,O=mycp,L=Fulton,ST=MD,C=US'],
  [
    'RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/',
    'CN=serviceuser,OU=ServiceUsers,O=Unknown,L=Unknown,ST=Unknown,C=Unknown',
    'serviceuser',
  ],
  [
    'RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L',
    'CN=adminUser,OU=Admin,O=Unknown,L=Unknown,ST=Unknown,C=Unknown',
    'adminuser@admin',
  ],
  ['RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U', 'OU=x,cn=Duke.1,O=y', 'DUKE.1'],
  ['RULE:^CN=a$/b/, RULE:^CN=(.*)$/$1/L , DEFAULT', 'CN=Duke', 'duke'],
  ['RULE:^CN=a$/b/,DEFAULT', 'CN=Duke', 'CN=Duke'],
  ['RULE:^CN=a$/b/', 'CN=Duke', null],
  // The pattern must match the whole subject, not a part of it.
  ['RULE:CN=admin/admin/', 'CN=administrator', null],
  [String.raw`RULE:^CN=(.*?)\/(.*)$/$2\/$1$7/`, 'CN=a/b', 'b/a$7'],
])('%s turns %s into %s', (rules, subject, name) => {
  expect(mapped(rules, subject)).toBe(name)
})

test.each(['RULE:a/b', 'default', 'RULE:(/b/', 'RULE:a/b/L/', 'RULE:a/b/X'])('%s is not a valid rule', (rules) => {
  expect(parsePrincipalMapping(rules)).toBeTypeOf('string')
})
