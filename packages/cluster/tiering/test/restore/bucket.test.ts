import { IoError, type ObjectStore, onRecycle } from '@millrace/base'
import { expect, it, vi } from 'vitest'
import { Bucket } from '../../src/index.ts'

function soon(run: () => void): { cancel(): void } {
  queueMicrotask(run)
  return { cancel() {} }
}

it.each([
  ['recycles its bytes once it has succeeded', 0, 1],
  ['does not recycle bytes that a failed attempt may still be reading', 1, 0],
])('a put %s', async (_, failures, recycles) => {
  let attempts = 0
  const put: ObjectStore['put'] = (key, _bytes, done) =>
    soon(() => done(attempts++ < failures ? new IoError('EAGAIN', key, 'the request timed out') : null))
  const bucket = new Bucket({ put } as ObjectStore, { timers: { after: (_us, run) => soon(run), endOfTurn: soon } })
  const [bytes, recycled] = [new Uint8Array(1), vi.fn()]
  onRecycle(bytes, recycled)
  const stored = bucket.put('pack', bytes)
  expect(recycled).not.toHaveBeenCalled()
  await stored
  expect(recycled).toHaveBeenCalledTimes(recycles)
})
