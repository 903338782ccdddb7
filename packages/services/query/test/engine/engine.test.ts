import { ChildProcess } from 'node:child_process'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Engine } from '../../src/engine/engine.ts'

it('a process that could not be started says why, and gets no signal', async () => {
  onTestFinished(() => void vi.restoreAllMocks())
  const kill = vi.spyOn(ChildProcess.prototype, 'kill').mockReturnValue(false)
  // Simulate running out of file descriptors: Node then gives the child no pid, no streams and no `send`.
  vi.spyOn(ChildProcess.prototype as unknown as { spawn(): void }, 'spawn').mockImplementation(function (
    this: ChildProcess,
  ) {
    setImmediate(() => this.emit('error', new Error('spawn node EMFILE')))
  })
  const engine = new Engine({ maxMemoryBytes: 1e9, signal: new AbortController().signal })
  const error = await engine.request('notes', {}).catch((reason: unknown) => reason)
  await engine[Symbol.asyncDispose]()
  expect(error).toMatchObject({ code: 'IO_FAILED', message: expect.stringContaining('EMFILE') as string })
  expect(kill).not.toHaveBeenCalled()
})
