import { expect, it } from 'vitest'
import { canonicalAddress, sameAddress } from '../../src/index.ts'

it.each([
  ['0:0:0:0:0:0:0:1', '::1'],
  ['::', '::'],
  ['0:0:0:0:0:0:0:0', '::'],
  ['[::1]', '::1'],
  ['FE80::0001%eth0', 'fe80::1'],
  ['2001:db8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
  ['2001:0:0:1:0:0:0:1', '2001:0:0:1::1'],
  ['1:0:3:4:5:6:7:8', '1:0:3:4:5:6:7:8'],
  ['::ffff:10.0.0.7', '10.0.0.7'],
  ['0:0:0:0:0:ffff:a00:7', '10.0.0.7'],
  ['10.0.0.7', '10.0.0.7'],
  ['kafka-1', 'kafka-1'],
  ['1:2', '1:2'],
  ['1::2::3', '1::2::3'],
  ['*', '*'],
  ['::1]/x[', '::1]/x['],
  ['::ffff:1', '::ffff:1'],
])('the address %s is %s', (text, expected) => {
  expect(canonicalAddress(text)).toBe(expected)
  expect(sameAddress(expected, text)).toBe(true)
})
