import { expect, test } from 'vitest'
import { keyMeaning, prefixTest } from '../../src/admin/erased-keys.ts'

test.for<[prefix: string, key: string, matches: boolean]>([
  ['acme/', '"acme/1"', true],
  ['{"tenant":"acme"', '{"meter":1,"tenant":"acme"}', true],
  ['{"tenant": "a b", "meter": 1,', '{"day":2,"meter":1,"tenant":"a b"}', true],
  ['{"tenant":"a b"', '{"meter":1,"tenant":"ab"}', false],
  ['{"tenant":"acme"', '{"meter":1,"tenant":"acme2"}', false],
  ['{"tenant":"acme"', '{"of":{"tenant":"acme"},"tenant":"globex"}', false],
  ['{"tenant":"acme"', 'x {"tenant":"acme"', false],
])('the prefix %s and the key %s match: %s', ([prefix, key, matches]) => {
  expect(prefixTest(prefix)(keyMeaning(key))).toBe(matches)
})
