import { isRetriable } from '@millrace/base'
import { DatabaseError } from 'pg'
import { expect, it } from 'vitest'
import { asLostConnection } from '../src/server/errors.ts'

it.each([
  ['ECONNREFUSED', true],
  ['EAI_AGAIN', true],
  ['ERR_TLS_CERT_ALTNAME_INVALID', false],
])('whether the error %s of the network is retriable: %s', (code, answer) => {
  expect(isRetriable(asLostConnection(Object.assign(new Error(code), { code })))).toBe(answer)
})

it.each([
  ['canceling statement due to conflict with recovery', '40001', true],
  ['deadlock detected', '40P01', true],
  ['terminating connection due to idle-in-transaction timeout', '25P03', true],
  ['permission denied for table items', '42501', false],
])('whether "%s" (%s) is retriable: %s', (message, code, answer) => {
  expect(isRetriable(asLostConnection(Object.assign(new DatabaseError(message, 0, 'error'), { code })))).toBe(answer)
})
