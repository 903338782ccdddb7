import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Brokers } from '../../src/run/brokers.ts'
import { ownCluster } from '../../src/run/own-cluster.ts'
import type { ChaosNode } from '../../src/types.ts'

let directory = ''
const file = (name: string): string => join(directory, name)
const makeReady = (): void => writeFileSync(file('ready'), '')

/** A fake `docker` with one container. Its broker responds while the file `ready` exists. */
const DOCKER = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
  *Status*) echo running false ;;
  inspect*) cat pid ;;
  pause*) rm ready ;;
  unpause*) touch ready ;;
  kill*) echo 0 > pid; rm ready ;;
  start*) echo $$ > pid ;;
esac
`

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'container-node-'))
  writeFileSync(file('docker'), DOCKER, { mode: 0o755 })
  writeFileSync(file('pid'), '1')
  makeReady()
  vi.stubEnv('PATH', `${directory}${delimiter}${process.env['PATH']}`)
})

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
  rmSync(directory, { recursive: true })
})

async function open(): Promise<ChaosNode> {
  vi.spyOn(Brokers.prototype, 'discover').mockImplementation(async function (this: Brokers) {
    this.ids = [1]
  })
  vi.spyOn(Brokers.prototype, 'silence').mockImplementation(async () => (existsSync(file('ready')) ? null : 'silent'))
  return (await ownCluster({ bootstrap: ['127.0.0.1:1'], containers: ['m1'] })).nodes[0]!
}

test.skipIf(process.platform === 'win32')(
  'a container counts as down until its broker responds, so the next fault does not assume a majority',
  async () => {
    const node = await open()
    await node.kill()
    const started = node.start().then(() => 'started')
    expect(await Promise.race([started, sleep(1_000, 'starting')])).toBe('starting')
    makeReady()
    expect(await started).toBe('started')
  },
)

test.skipIf(process.platform === 'win32')(
  'a container has crashed if Docker has restarted it, but not if a fault has',
  async () => {
    const node = await open()
    const crashes = [await node.hasCrashed?.()]
    await node.kill()
    crashes.push(await node.hasCrashed?.())
    const started = node.start()
    makeReady()
    await started
    crashes.push(await node.hasCrashed?.())
    writeFileSync(file('pid'), '2')
    expect([...crashes, await node.hasCrashed?.()]).toEqual([false, false, false, true])
  },
)
