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
])('a missing topic that is %s is awaited: %s', (_, isAwaited, parts) => {
  const error = sendError(new MissingTopicError('replies', 'the topic does not exist'), false)
  expect(isUnavailableOutput(error, () => ({ ...RECORD, ...parts }))).toBe(isAwaited)
})
