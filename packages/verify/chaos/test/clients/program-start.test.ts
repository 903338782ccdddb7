import { expect, onTestFinished, test } from 'vitest'
import { ProgramWorkload } from '../../src/clients/program-workload.ts'

/** Starts a program that reports an acknowledged record `a`, on a fake cluster whose topic has these values. */
function start(values: readonly string[]): Promise<void> {
  const workload = new ProgramWorkload({ command: `echo '{"send":"a"}'; echo '{"ack":"a"}'; sleep 30` }, {})
  const consumer = () => values.map((value) => ({ value }))
  const client = { admin: { createTopics: async () => {} }, consumer, [Symbol.asyncDispose]: async () => {} }
  Object.assign(workload, { connect: () => client })
  onTestFinished(() => workload.close())
  return workload.start({ bootstrap: [], connection: {}, seed: 1, nowUs: () => 0, signal: workload.failed })
}

test.skipIf(process.platform === 'win32').each([
  ['writes to another topic', []],
  ['reports other values than it writes', ['{"id":"a"}']],
])('a program that %s is refused, so that the cluster is not blamed for its records', async (_, values) => {
  await expect(start(values)).rejects.toThrow('the topic chaos-writes has none of them')
})

test.skipIf(process.platform === 'win32')('a program whose record is in the topic starts', async () => {
  await expect(start(['b', 'a'])).resolves.toBeUndefined()
})
