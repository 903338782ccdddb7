// The program of the chart's hooks and init containers.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { checkChange } from '../../../../../deploy/helm/files/check.ts'
import { keyFiles, type Sources } from '../../../../../deploy/helm/files/pod-files.ts'
import { awaitDns, removeDrainedNodes } from '../../../../../deploy/helm/files/pod-start.ts'
import type { PodState } from '../../../../../deploy/helm/files/probes.ts'
import { type Change, refusals } from '../../../../../deploy/helm/files/refusals.ts'
import { type Files, installedShape, type Release } from '../../../../../deploy/helm/files/release.ts'

const RELEASE: Release = {
  name: 'm',
  namespace: 'n',
  domain: 'invalid',
  nodes: 3,
  controllers: 3,
  processes: 1,
  security: 'none',
  external: [],
  rackLabel: '',
  overrides: [],
}

const filesOf = (texts: Record<string, string>): Files =>
  new Map(Object.entries(texts).map(([name, text]) => [name, Buffer.from(text)]))

const sourcesWith = (secrets: Files): Sources => ({ release: RELEASE, common: Buffer.alloc(0), secrets })

describe('a change of a release', () => {
  const OLD: PodState = { state: 'ready', message: '', isSecured: false }
  const DOWN: PodState = { state: 'absent', message: '' }
  const GROWN = { nodes: 5, controllers: 3 }
  const FIVE = { nodes: 5, controllers: 5 }
  const ONE = { nodes: 1, controllers: 1 }
  const pod = (brokers = [1, 2, 3], voters = [1, 2, 3]): PodState => ({ ...OLD, needed: { brokers, voters } })
  const judge = (to: Partial<Release>, change: Partial<Change>): readonly string[] =>
    refusals({
      kind: 'upgrade',
      from: RELEASE,
      pods: [pod()],
      hasMoreProcesses: false,
      ...change,
      to: { ...RELEASE, ...to },
    })

  it.each<[string, Partial<Release>, Partial<Change>]>([
    ['adds brokers', { nodes: 7, processes: 2 }, { pods: [OLD] }],
    ['removes pods that never started', {}, { from: GROWN, pods: [pod(), pod(), pod(), DOWN, DOWN] }],
    ['corrects a domain that DNS does not know', { domain: 'other.invalid' }, { pods: [] }],
    ['removes former voters', {}, { from: FIVE }],
    ['lets auto count the processes', { processes: 'auto' }, { pods: [pod([1, 3001])] }],
    ['leaves brokers outside the release alone', {}, { pods: [pod([1, 100])] }],
    ['rolls back a broken pod', {}, { kind: 'rollback', pods: [pod(), DOWN] }],
    ['turns TLS on while all pods are stopped', { security: 'properties' }, { pods: [] }],
    ['turns TLS on for a single pod', { ...ONE, security: 'properties' }, { from: ONE }],
  ])('is allowed if it %s', (_, to, change) => {
    expect(judge(to, change)).toEqual([])
  })

  it.each<[string, Partial<Release>, Partial<Change>]>([
    ['Restore clusterDomain', { domain: 'other.invalid' }, {}],
    ['Set controllers=3', FIVE, {}],
    ['Set controllers=5', GROWN, { from: FIVE }],
    ['remove-controller 5', {}, { from: FIVE, pods: [pod([1], [1, 2, 3, 5])] }],
    ['remove-controller 4', {}, { from: FIVE, pods: [pod([1], [])] }],
    ['cluster drain 4', {}, { from: GROWN, pods: [pod(), pod([4])] }],
    ['cluster drain 1004', { processes: 'auto' }, { from: GROWN, pods: [pod([1004])] }],
    ['run: millrace cluster drain 2001', { processes: 2 }, { kind: 'rollback', pods: [pod([1001, 2001])] }],
    ['no pod can tell', {}, { pods: [OLD], hasMoreProcesses: true }],
    ['no pod can tell', {}, { from: GROWN, pods: [] }],
    ['TLS cannot be turned on', { security: 'certificates' }, {}],
    ['TLS cannot be turned on', { controllers: 1, security: 'properties' }, { from: ONE }],
    ['TLS cannot be turned off', {}, { pods: [{ ...pod(), isSecured: true }] }],
    ['would stop another pod', {}, { pods: [DOWN, pod()] }],
    ['would stop another pod', {}, { pods: [{ ...pod(), state: 'blocked' }] }],
    ['would stop another pod', {}, { pods: [{ ...OLD, state: 'unready' }] }],
  ])('is refused with "%s"', (message, to, change) => {
    expect(judge(to, change)).toEqual([expect.stringContaining(message)])
  })

  it('counts every pod of an older chart as a controller', () => {
    expect(installedShape(filesOf({ 'server.properties': 'a=b\ncontroller.quorum.voters=1@a:9093\n' }))).toEqual(ONE)
  })

  it('passes before the first installation', async () => {
    expect(await checkChange(sourcesWith(new Map()), 'upgrade', installedShape(new Map()))).toEqual([])
  })
})

describe('a pod', () => {
  it('gets its own and the shared files of a Secret', () => {
    const uses = (name: string): string => `a=/etc/millrace/${name}\nb=/etc/millrace/ca.pem`
    const others = ['a.pem', 'b.pem', 'ca.pem', 'bucket.crt', 'node-10.properties.old', 'authority-key.pem']
    const secrets = filesOf({
      'node-1.properties': uses('a.pem'),
      'node-10.properties': uses('b.pem'),
      ...Object.fromEntries(others.map((name) => [name, ''])),
    })
    expect([...keyFiles(sourcesWith(secrets), 0).keys()]).toEqual([
      'node-1.properties',
      'a.pem',
      'ca.pem',
      'bucket.crt',
    ])
  })

  it('waits until all DNS servers have its address, but not forever', async () => {
    let nowMs = 0
    let queries = 0
    const clock = { now: () => nowMs, sleep: (ms: number) => Promise.resolve((nowMs += ms)) }
    const resolve = () => Promise.resolve([nowMs < 30_000 && ++queries % 3 === 0 ? 'old' : 'new'])
    expect(await awaitDns(['new'], { ...clock, resolve })).toBe(true)
    expect(nowMs).toBeGreaterThan(30_000)
    expect(await awaitDns(['new'], { ...clock, resolve: () => Promise.reject(new Error('unknown')) })).toBe(false)
  })

  it('deletes the directory of a drained process, but never a log', () => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-helm-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const segment = `${'0'.repeat(20)}.log`
    const logs = ['1001/a-delete-0', '2001/a-0.5f-delete', '2001/stray/a-0'].map((log) => `${log}/${segment}`)
    for (const file of [...logs, '2001/.millrace-lock/000003.log']) {
      mkdirSync(dirname(join(directory, 'nodes', file)), { recursive: true })
      writeFileSync(join(directory, 'nodes', file), '')
    }
    using write = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
    removeDrainedNodes(directory, 2)
    expect(write).toHaveBeenCalledWith(expect.stringContaining('node 2001. Its stray logs are in'))
    expect(readdirSync(join(directory, 'nodes'))).toEqual(['1001', expect.stringContaining('2001-stray')])
    expect(() => removeDrainedNodes(directory, 1)).toThrow('cluster drain 1001')
    expect(existsSync(join(directory, 'nodes/1001/a-delete-0', segment))).toBe(true)
  })
})
