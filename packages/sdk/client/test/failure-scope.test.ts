import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { AbortError, ClosedError, InvalidPartitionError, KafkaError, SendAllError, sendError } from '../src/errors.ts'
import { DependencyError, NonRetriableError, scopeOf } from '../src/failure-scope.ts'

const ofSend = (code: ErrorCode): Error => sendError(new KafkaError(code, 'topic invoices'), false)
const tooLarge = ofSend(ErrorCode.MESSAGE_TOO_LARGE)
const aborted = ofSend(ErrorCode.TRANSACTION_ABORTABLE)
const denied = ofSend(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
const cycle = new Error('cycle')
cycle.cause = cycle

test.each([
  ['a thrown null', 'record', null],
  ['a cycle of causes', 'record', cycle],
  ['a foreign retriable error', 'record', Object.assign(new Error('busy'), { retriable: true })],
  ['an invalid partition', 'record', sendError(new InvalidPartitionError(3, 'partition 9'), false)],
  ['a refused admin call', 'record', new KafkaError(ErrorCode.TOPIC_ALREADY_EXISTS, 'topic acme')],
  ['an invalid record with its consequences', 'record', new SendAllError([aborted, tooLarge])],
  ['a send that an invalid record has aborted', 'record', new AbortError('send', AbortSignal.abort(tooLarge))],
  ['an aborted transaction alone', 'dependency', new SendAllError([aborted])],
  ['a topic that takes no writes', 'dependency', ofSend(ErrorCode.POLICY_VIOLATION)],
  ['a plain object with a scope', 'dependency', { failureScope: 'dependency' }],
  ['an aggregate of all scopes', 'process', new AggregateError([tooLarge, new ClosedError(), new DependencyError()])],
  ['a denial that is blamed on the record', 'process', new NonRetriableError('no', { cause: denied })],
])('%s has the scope %s', (_, scope, error) => {
  expect(scopeOf(error)).toBe(scope)
})
