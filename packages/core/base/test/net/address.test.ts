import { expect, it } from 'vitest'
import { formatAddress, parseAddress } from '../../src/index.ts'

it.each([
  ['127.0.0.1:9092', { host: '127.0.0.1', port: 9092 }],
  ['[::1]:9092', { host: '::1', port: 9092 }],
  [':0', { host: '', port: 0 }],
])('reads and writes %s', (text, address) => {
  expect(parseAddress(text)).toEqual(address)
  expect(formatAddress(address)).toBe(text)
})

it.each(['', 'host', 'host:', '::1:9092', '[host]:1', 'a b:1', 'host:65536', 'host:-1', 'http://host:1', 'host:1/'])(
  'refuses %j',
  (text) => expect(parseAddress(text)).toBeNull(),
)
