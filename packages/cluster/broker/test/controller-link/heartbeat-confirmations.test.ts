import { expect, test } from 'vitest'
import { HeartbeatConfirmations } from '../../src/controller-link/heartbeat-confirmations.ts'

test('a response counts once the broker has the metadata that was committed before it', () => {
  const confirmations = new HeartbeatConfirmations()
  confirmations.sent(10)
  confirmations.sent(20)
  confirmations.responded(5)
  confirmations.responded(9)
  expect(confirmations.reached(4)).toBe('nothing')
  expect([confirmations.reached(8), confirmations.confirmedUs]).toEqual(['metadata', 10])
  expect([confirmations.reached(9), confirmations.confirmedUs]).toEqual(['metadata', 20])
})

test('only a heartbeat from after the last pause confirms the epoch, also if its response waited for metadata', () => {
  const confirmations = new HeartbeatConfirmations()
  confirmations.processPaused()
  confirmations.sent(10)
  confirmations.responded(5)
  confirmations.processPaused()
  confirmations.sent(20)
  confirmations.responded(6)
  confirmations.sent(30)
  confirmations.responded(7)
  expect([5, 6, 7].map((index) => confirmations.reached(index))).toEqual(['metadata', 'epoch', 'metadata'])
})

test('responses of a lost session confirm nothing', () => {
  const confirmations = new HeartbeatConfirmations()
  confirmations.processPaused()
  confirmations.sent(10)
  confirmations.responded(5)
  confirmations.sessionLost()
  expect(confirmations.reached(5)).toBe('nothing')
  confirmations.sent(20)
  confirmations.responded(5)
  expect(confirmations.reached(5)).toBe('epoch')
})
