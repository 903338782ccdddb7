import { channel } from 'node:diagnostics_channel'
import { expect, test } from 'vitest'
import { CommitLog } from '../../src/clients/commit-log.ts'
import { Recorder } from '../../src/clients/recorder.ts'
import { Names } from '../../src/clients/topics.ts'

function publish(offset: number): void {
  channel('millrace:client:commit').publish({ offsets: [{ topic: 'writes', partition: 0, offset }], error: null })
}

test('a commit is recorded although a background task of the consumer sends it', async () => {
  using commits = new CommitLog()
  const recorder = new Recorder(() => 0)
  await commits.follow({ name: 'm1', recorder, names: new Names('') } as never, 'readers', async (record) => {
    publish(1)
    const background = Promise.resolve(2).then(publish)
    await record(() => background)
    publish(3)
  })
  expect(recorder.history).toMatchObject([{ client: 'm1', kind: 'commit', from: 2, outcome: 'ok' }])
})
