import { describe, expect, it } from 'vitest'
import { truncationMessage } from '../../src/replicas/guarded-log.ts'

describe('the message about a truncated log', () => {
  it.each([
    [
      { from: 2181, to: 6259, restarted: true, wasEmpty: false },
      'log begins anew at 6259: the leader no longer has the records after 2181',
    ],
    [{ from: 0, to: 6259, restarted: true, wasEmpty: true }, 'log begins at 6259, like that of the leader'],
    [{ from: 90, to: 0, restarted: true, wasEmpty: false }, 'log begins anew at 0: the leader has other records'],
    [
      { from: 90, to: 70, restarted: false, wasEmpty: false },
      'log truncated to 70: the leader does not have the records up to 89',
    ],
    [{ from: 90, to: 90, restarted: false, wasEmpty: false }, null],
  ])('for %o gives the reason', (truncation, event) => {
    expect(truncationMessage(truncation)).toBe(event)
  })
})
