import { expect, test } from 'vitest'
import { MissingTopicError, sendError } from '../../src/errors.ts'
import { isUnavailableOutput } from '../../src/producer/unavailable-output.ts'

const RECORD = { topic: 'orders', partition: 0, offset: 0, timestamp: 0, key: null, value: null, headers: [] }

test.each([
  ['a header', false, { headers: [{ key: 'reply-to', value: Buffer.from('replies') }] }],
  ['a decoded field', false, { value: { reply: { to: ['replies'] } } }],
  ['a field of raw JSON', false, { value: Buffer.from('{"replyTo":"replies"}') }],
  ['the name of a field', true, { value: '{"replies":3}' }],
  ['a substring', true, { key: 'replies-7', value: { note: 'no replies yet' } }],
  ['the input topic', true, { topic: 'replies' }],
])('a deleted topic that is %s is awaited: %s', (_, isAwaited, parts) => {
  const error = sendError(
    new MissingTopicError('replies', 'the topic does not exist', { name: 'replies', hasExisted: true }),
    false,
  )
  expect(isUnavailableOutput(error, { decode: () => ({ ...RECORD, ...parts }), hasSucceeded: true })).toBe(isAwaited)
})

test.each([
  ['replies.7', {}, false],
  ['orders-acme-eu', {}, false],
  ['orders.undefined', {}, false],
  ['replies.77', {}, true],
  ['orders-acme-eu', { hasExisted: true }, true],
  ['payments', { hasSucceeded: true }, true],
  ['payments', { hasOtherOutput: true }, true],
  ['payments', { hasSucceeded: true, hasOtherOutput: true }, false],
  ['payments', { hasSucceeded: true, hasOtherOutput: true, hasExisted: true }, true],
])('the missing topic %s with %o is awaited: %s', (name, known, isAwaited) => {
  const error = sendError(new MissingTopicError(name, 'missing', { name, hasExisted: false, ...known }), false)
  const record = { ...RECORD, value: Buffer.from('{"id":7,"tenant":"ACME_EU","note":""}') }
  expect(isUnavailableOutput(error, { decode: () => record, hasSucceeded: false, ...known })).toBe(isAwaited)
})
