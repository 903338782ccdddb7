// Tests that need a real process: the entry point, exit codes, signals, pipes, memory use, and exiting when a command
// has finished.
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ended, CLI, runProcess, startProcess } from '../cli-process.ts'
import { connectTo } from '../command.ts'

let cluster: TestCluster
let at: string[]
let topics = 0

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
  at = connectTo(cluster)
})

afterAll(async () => {
  await cluster.close()
})

async function newTopic(): Promise<string> {
  const name = `topic-${++topics}`
  await cluster.client.admin.createTopic({ name, partitions: 1 })
  return name
}

async function values(topic: string): Promise<string[]> {
  const found: string[] = []
  for await (const { value } of cluster.client.consumer({ assign: [{ topic }], until: 'end' }))
    found.push(Buffer.from(value ?? []).toString())
  return found
}

describe('the process', () => {
  it('exits on its own when a command has finished', async () => {
    const topic = await newTopic()
    expect(await runProcess(['produce', topic, ...at], 'one\ntwo')).toMatchObject({ code: 0, stdout: '' })
    expect(await runProcess(['consume', topic, '-e', ...at])).toEqual({ code: 0, stdout: 'one\ntwo\n', stderr: '' })
  })

  it('exits with 0 after printing its version, and with 2 for invalid arguments', async () => {
    expect(await runProcess(['--version'])).toEqual({
      code: 0,
      stdout: expect.stringMatching(/^\d\S+ \(commit [0-9a-f]{9}\)\n$/) as string,
      stderr: '',
    })
    expect(await runProcess(['nonsense'])).toMatchObject({
      code: 2,
      stdout: '',
      stderr: expect.stringContaining('unknown command'),
    })
  })
})

describe('millrace produce', () => {
  it('exits with 1 if the topic does not exist, without waiting for more input', async () => {
    const child = startProcess('produce', 'nowhere', ...at)
    child.stdin.write('one\n')
    expect(await ended(child)).toMatchObject({ code: 1, stderr: expect.stringContaining('Create the topic first') })
  })

  it('writes everything that was read before Ctrl-C', async () => {
    const topic = await newTopic()
    const child = startProcess('produce', topic, ...at)
    child.stdin.write('one\ntwo\n')
    await expect.poll(() => values(topic)).toHaveLength(2)
    child.kill('SIGINT')
    const { code, stderr } = await ended(child)
    expect(code).toBe(130)
    expect(stderr).toContain('2 records written')
  })

  it('reports unwritten records when the brokers do not respond, and exits immediately on a second signal', async () => {
    await using mortal = await createTestCluster({ nodes: 1 })
    await mortal.client.admin.createTopic({ name: 'orders', partitions: 1 })
    const child = startProcess('produce', 'orders', '--json', ...connectTo(mortal))
    child.stdin.write('one\n')
    await once(child.stdout, 'data')
    mortal.kill(1)
    const end = ended(child)
    child.stdin.write('two\nthree\n')
    await once(child.stderr, 'data')
    child.kill('SIGINT')
    child.kill('SIGTERM')
    const { code, stderr } = await end
    expect(stderr).toMatch(
      /2 records were not written: input lines 2, 3\.\nThe input was not read from line 4 on\.\nLine 2: no broker acknowledged it/,
    )
    // Accept either exit code, because the OS may deliver pending signals in any order.
    expect([130, 143]).toContain(code)
  })

  it('writes every record when the reader of its output closes the pipe', async () => {
    const topic = await newTopic()
    const child = startProcess('produce', topic, '--json', ...at)
    const end = once(child, 'exit')
    child.stdin.write('one\n')
    await once(child.stdout, 'data')
    child.stdout.destroy()
    child.stdin.end('line\n'.repeat(20_000))
    expect(await end).toEqual([0, null])
    expect(await cluster.client.admin.offsets(topic, 0)).toEqual({ earliest: 0, latest: 20_001 })
  })

  it.skipIf(!existsSync('/dev/full'))(
    'writes every record when its output cannot be written, and exits with 1',
    async () => {
      const topic = await newTopic()
      const full = openSync('/dev/full', 'w')
      const args = [CLI, 'produce', topic, '--json', ...at]
      const child = spawn(process.execPath, args, { stdio: ['pipe', full, 'pipe'] })
      closeSync(full)
      let stderr = ''
      child.stderr?.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
      child.stdin?.end('line\n'.repeat(20_000))
      expect((await once(child, 'close'))[0]).toBe(1)
      expect(stderr).toMatch(/^Standard output cannot be written: ENOSPC.*\n20,000 records written/m)
      expect(await cluster.client.admin.offsets(topic, 0)).toEqual({ earliest: 0, latest: 20_000 })
    },
  )
})

describe('millrace consume', () => {
  it('runs until Ctrl-C, and exits with 0', async () => {
    const topic = await newTopic()
    const child = startProcess('consume', topic, ...at)
    const end = ended(child)
    for (const value of ['first', 'second'])
      await Promise.all([once(child.stdout, 'data'), cluster.client.producer().send({ topic, value })])
    const killed = performance.now()
    child.kill('SIGINT')
    expect(await end).toEqual({ code: 0, stdout: 'first\nsecond\n', stderr: '' })
    // The command must exit sooner than the client's timeout for an unresponsive node.
    expect(performance.now() - killed).toBeLessThan(20_000)
  })

  it('exits silently with 0 when its reader closes the pipe', async () => {
    const topic = await newTopic()
    await cluster.client
      .producer()
      .sendAll(Array.from({ length: 20_000 }, (_, n) => ({ topic, value: `${n}`.padEnd(100, 'x') })))
    const child = startProcess('consume', topic, ...at)
    const stderr: Buffer[] = []
    child.stderr.on('data', (chunk: Buffer) => stderr.push(chunk))
    await once(child.stdout, 'data')
    child.stdout.destroy()
    const [code] = (await once(child, 'exit')) as [number]
    expect({ code, stderr: Buffer.concat(stderr).toString() }).toEqual({ code: 0, stderr: '' })
  })
})

describe('100 MB', () => {
  let topic: string
  // The memory limit for the test. An idle command uses 75 MB, and buffering all records would add 100 MB and exceed
  // the limit.
  const MAX_KB = 165_000

  it('can be written from a pipe with limited memory', async () => {
    topic = await newTopic()
    const child = startProcess('produce', topic, ...at)
    const line = Buffer.concat([Buffer.alloc(999, 'x'), Buffer.from('\n')])
    const chunk = Buffer.concat(Array.from({ length: 100 }, () => line))
    let peakKb = 0
    const watch = setInterval(() => (peakKb = Math.max(peakKb, residentKb(child.pid as number))), 20)
    for (let sent = 0; sent < 1_000; sent++) if (!child.stdin.write(chunk)) await once(child.stdin, 'drain')
    child.stdin.end()
    const { code, stderr } = await ended(child)
    clearInterval(watch)
    expect(code).toBe(0)
    expect(stderr).toContain('100,000 records written')
    expect(peakKb).toBeLessThan(MAX_KB)
    expect(await cluster.client.admin.offsets(topic, 0)).toEqual({ earliest: 0, latest: 100_000 })
  })

  it('can be read by a slow reader with limited memory', async () => {
    const child = startProcess('consume', topic, '-e', ...at)
    child.stdout.pause()
    await new Promise((resolve) => setTimeout(resolve, 1_500))
    expect(residentKb(child.pid as number)).toBeLessThan(MAX_KB)
    let bytes = 0
    child.stdout.on('data', (chunk: Buffer) => (bytes += chunk.length))
    child.stdout.resume()
    const [code] = (await once(child, 'close')) as [number]
    expect({ code, bytes }).toEqual({ code: 0, bytes: 100_000_000 })
  })
})

function residentKb(pid: number): number {
  try {
    return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0)
  } catch {
    return 0
  }
}
