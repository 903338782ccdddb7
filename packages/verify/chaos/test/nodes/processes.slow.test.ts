import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type ChaosNode, createEnvironment, type Environment } from '../../src/index.ts'

const PROGRAM = [process.execPath, fileURLToPath(new URL('../../../../cli/src/main.js', import.meta.url))]
const HOUR_MS = 3_600_000

describe('a node that is a plain process', () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-chaos-test-'))
  const log = join(directory, 'n1', 'node.log')
  const data = join(directory, 'n1', 'disk', 'data')
  let environment: Environment
  let node: ChaosNode

  beforeAll(async () => {
    environment = await createEnvironment({ kind: 'processes', nodes: 1, directory, program: PROGRAM })
    node = environment.nodes[0] as ChaosNode
    await node.start()
  })

  afterAll(async () => {
    await environment?.close()
    rmSync(directory, { recursive: true, force: true })
  })

  /** Whether the node answers HTTP. */
  async function answers(): Promise<boolean> {
    const [, address] =
      /^http\.listener=(.*)$/m.exec(readFileSync(join(directory, 'n1', 'server.properties'), 'utf8')) ?? []
    const signal = AbortSignal.timeout(1_000)
    return fetch(`http://${address}/livez`, { signal }).then(
      ({ ok }) => ok,
      () => false,
    )
  }

  it('does not answer while it is paused', async () => {
    await expect.poll(answers).toBe(true)
    await node.pause()
    expect(await answers()).toBe(false)
    expect(node.running).toBe(true)
    await node.resume()
    await expect.poll(answers).toBe(true)
  })

  it('has a wall clock that can be shifted, and a controlled shutdown', async () => {
    await node.shiftClock(HOUR_MS)
    await node.stop()
    expect(node.running).toBe(false)
    const last = readFileSync(log, 'utf8')
      .split('\n')
      .findLast((line) => line.includes('node stopping')) as string
    const { time } = JSON.parse(last) as { readonly time: string }
    expect(Date.parse(time) - Date.now()).toBeGreaterThan(HOUR_MS / 2)
    await node.shiftClock(-HOUR_MS)
  })

  it('starts again after all its files were deleted', async () => {
    expect(readdirSync(data)).not.toEqual([])
    await node.wipe()
    expect(existsSync(data)).toBe(false)
    await node.start()
    expect(readdirSync(data)).not.toEqual([])
    await node.kill()
    expect(node.running).toBe(false)
  })

  it('cannot have faults of the network, and says why', async () => {
    expect(environment.whyUnsupported('kill')).toBeNull()
    expect(environment.whyUnsupported('cut-one-way')).toMatch(/127\.0\.0\.1/)
    await environment.links({})
    await expect(environment.links({ loss: 10 })).rejects.toThrow('The network cannot be changed')
    await expect(node.cutPower()).rejects.toThrow('its disk cannot lose writes')
  })

  it('refuses a directory with the nodes of an earlier run', async () => {
    const again = createEnvironment({ kind: 'processes', nodes: 1, directory, program: PROGRAM })
    await expect(again).rejects.toThrow('contains the files of an earlier run')
  })

  it('leaves its log when the environment is closed with keep', async () => {
    await environment.close({ keep: true })
    expect(readFileSync(log, 'utf8')).toContain('node stopping')
    await environment.close()
    expect(readdirSync(directory)).toEqual([])
  })
})
