import { expect, test } from 'vitest'
import { companionFor, companionsOf, ownerOf } from '../src/companions.ts'

test.each(['orders', 'orders.dead'])(
  'each companion topic of %s maps back to its owner, and is renamed with it',
  (topic) => {
    for (const companion of companionsOf(topic)) expect(ownerOf(companion)).toBe(topic)
    expect(companionsOf(topic).map((name) => companionFor(name, 'copy'))).toEqual(companionsOf('copy'))
    expect([ownerOf(topic), companionFor(topic, 'copy')]).toEqual([null, 'copy'])
  },
)

test("a retry topic has no owner topic, whatever its group's name, and has its own schedule topic", () => {
  expect(ownerOf('__retry.mail.sent-back')).toBeNull()
  expect(ownerOf('__scheduled.__retry.mail')).toBe('__retry.mail')
})
