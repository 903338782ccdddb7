import { expect, test } from 'vitest'
import { companionFor, companionsOf, ownerOf } from '../src/companions.ts'

test.each(['orders', 'orders.dead'])(
  'each companion of %s knows its owner, and follows it to another name',
  (topic) => {
    for (const companion of companionsOf(topic)) expect(ownerOf(companion)).toBe(topic)
    expect(companionsOf(topic).map((name) => companionFor(name, 'copy'))).toEqual(companionsOf('copy'))
    expect([ownerOf(topic), companionFor(topic, 'copy')]).toEqual([null, 'copy'])
  },
)

test('a retry topic belongs to no topic, whatever the name of its group, and has a schedule of its own', () => {
  expect(ownerOf('__retry.mail.sent-back')).toBeNull()
  expect(ownerOf('__scheduled.__retry.mail')).toBe('__retry.mail')
})
