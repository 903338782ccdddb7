import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { createTestCluster } from '@millrace/testing'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Brokers } from '../../src/run/brokers.ts'
import { ownCluster } from '../../src/run/own-cluster.ts'

let directory = ''
const path = process.env['PATH']

/** A fake `docker` script that records its arguments. Its container m1 is running, m2 is stopped, and m4 has `--rm`. */
const docker = (): string => `#!/bin/sh
echo "$@" >> "${directory}/calls"
case "$*" in
  inspect*m1) echo running ;;
  inspect*m2) echo exited ;;
  inspect*AutoRemove*m4) echo running true ;;
  inspect*m4) echo running ;;
  *m1 | *m4) ;;
  *) echo "No such container" >&2; exit 1 ;;
esac
`

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'own-cluster-'))
  writeFileSync(join(directory, 'docker'), docker())
  chmodSync(join(directory, 'docker'), 0o755)
  writeFileSync(join(directory, 'calls'), '')
  process.env['PATH'] = `${directory}${delimiter}${path}`
})

afterEach(() => {
  vi.restoreAllMocks()
  process.env['PATH'] = path
  rmSync(directory, { recursive: true, force: true })
})

test('a container that is not a broker gets no faults, and is left running', async () => {
  await using brokers = await createTestCluster()
  const cluster = await ownCluster({ bootstrap: brokers.bootstrap, containers: ['m1'] })
  expect(cluster.doubt).toBe('The container m1 is not one of the brokers: all of them responded while it was paused.')
  expect(cluster.nodes).toEqual([])
  const calls = readFileSync(join(directory, 'calls'), 'utf8').trim().split('\n')
  expect(calls.slice(1)).toEqual(['pause m1', 'unpause m1'])
})

test.each([
  ['m1', null],
  ['m4', expect.stringContaining('--rm')],
])('the container %s is stopped only if that does not delete it', async (name, reason) => {
  vi.spyOn(Brokers.prototype, 'discover').mockImplementation(async function (this: Brokers) {
    this.ids = [1]
  })
  vi.spyOn(Brokers.prototype, 'silence').mockImplementation(async () =>
    readFileSync(join(directory, 'calls'), 'utf8').endsWith(`\npause ${name}\n`) ? 'silent' : null,
  )
  const cluster = await ownCluster({ bootstrap: ['127.0.0.1:1'], containers: [name] })
  const reasons = (['kill', 'rolling-restart', 'pause'] as const).map((kind) => cluster.whyUnsupported(kind))
  expect(reasons).toEqual([reason, reason, null])
})

test('a container that does not exist or does not run is refused', async () => {
  const start = (name: string) => ownCluster({ bootstrap: ['127.0.0.1:9092'], containers: ['m1', name] })
  await expect(start('m2')).rejects.toThrow('The container m2 is not running: it is exited.')
  await expect(start('m3')).rejects.toThrow(/docker inspect .* m3 failed: No such container/)
})

test('without containers its operator causes all faults', async () => {
  const cluster = await ownCluster({ bootstrap: ['127.0.0.1:9092'] })
  expect(cluster.nodes).toEqual([])
  expect(cluster.whyUnsupported('kill')).not.toBeNull()
})
