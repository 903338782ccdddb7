import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { Semaphore } from '../../src/pages/jobs/semaphore.ts'

it('tasks run in FIFO order, and a failed or aborted task does not leak its slot', async () => {
  const turns = new Semaphore(() => 1)
  const begun: string[] = []
  const first = Promise.withResolvers<void>()
  const leaving = new AbortController()
  const run = (name: string, end: Promise<void>, signal = new AbortController().signal): Promise<string> =>
    turns
      .run(signal, async () => {
        begun.push(name)
        await end
        return 'done'
      })
      .catch((error: Error) => error.message)
  const done = Promise.resolve()
  const ends = [run('a', first.promise), run('b', done, leaving.signal), run('c', done), run('d', done)]
  leaving.abort(new Error('left'))
  await nextTurn()
  expect(begun).toEqual(['a'])
  first.reject(new Error('failed'))
  expect(await Promise.all(ends)).toEqual(['failed', 'left', 'done', 'done'])
  expect(await run('e', done)).toBe('done')
  expect(begun).toEqual(['a', 'c', 'd', 'e'])
})
