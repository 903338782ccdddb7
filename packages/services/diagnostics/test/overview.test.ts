import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import {
  type ClusterSnapshot,
  type ClusterView,
  expiryFinding,
  type Finding,
  buildOverview,
  taskFailed,
} from '../src/index.ts'
import { diagnoseBroker } from '../src/judge/brokers.ts'
import { BrokerTracker } from '../src/watch/broker-tracker.ts'
import { mergeFindings, rankFindings } from '../src/judge/ranking.ts'
import type { BrokerState } from '../src/snapshot.ts'

const HOUR = 3_600_000
const NOW = Date.UTC(2026, 11, 23, 14, 32)
const GB = 1e9

const broker = (change: Partial<BrokerState> = {}): BrokerState => ({
  id: 3,
  rack: null,
  host: 'b3',
  port: 9092,
  isRunning: true,
  leaders: 1,
  replicas: 1,
  replicasBehind: 0,
  directories: [{ path: '/data', usedBytes: 912 * GB, totalBytes: 1000 * GB, freeBytes: 88 * GB, error: null }],
  usedBytes: 912 * GB,
  totalBytes: 1000 * GB,
  growthBytesPerHour: 7 * GB,
  fullAtMs: NOW + 12.5 * HOUR,
  writtenPerSecond: null,
  readPerSecond: null,
  ...change,
})

const expiry = {
  what: 'The certificate of broker 2',
  subject: { type: 'broker', name: '2' },
  endsMs: NOW + 24 * 24 * HOUR,
  afterwards: 'Clients reject broker 2',
  fix: 'Give the node a new one.',
} as const

function overview(
  findings: readonly Finding[],
  change: Partial<ClusterSnapshot> = {},
  problem: ClusterView['problem'] = null,
) {
  const topics = new Map(Array.from({ length: 9_012 }, (_, at) => [`t${at}`, null]))
  const snapshot = {
    findings: rankFindings(mergeFindings(findings)),
    brokers: [1, 2, 3],
    topics,
    groups: new Map([['g', { unread: 0 }]]),
    gaps: [],
    takenMs: NOW,
    ...change,
  }
  return buildOverview(snapshot as unknown as ClusterSnapshot, { nowMs: NOW, problem })
}

describe('the overview', () => {
  it('reports a healthy cluster with its totals', () => {
    expect(overview([])).toMatchObject({ sentence: 'Healthy: 3 brokers, 9,012 topics, 1 group.', finding: null })
  })

  it('leads with a predicted problem, its cause and its fix, ahead of lesser findings', () => {
    const growing = { topic: 'page-views', bytesPerHour: 5 * GB }
    const found = overview([expiryFinding(expiry, NOW), ...diagnoseBroker(broker(), growing, NOW)])
    expect(found.sentence).toBe(
      'All topics are available, but the disk of broker 3 will be full tomorrow at about 03:00. Topic page-views grows fastest, by 5 GB an hour.',
    )
    expect(found.fix).toBe('Free up disk space, or lower retention.ms or retention.bytes of page-views.')
    expect(found.others.map(({ message }) => message)).toEqual([
      'The certificate of broker 2 expires in 24 days, on 2027-01-16. Clients reject broker 2 afterwards.',
    ])
  })

  it('puts what fails now before any forecast', () => {
    const task = taskFailed({ connector: 'search-index', task: 1, error: 'mapper_parsing_exception' })
    const down = diagnoseBroker(broker({ id: 2, isRunning: false }), null, NOW)
    const { finding, others } = overview([...diagnoseBroker(broker(), null, NOW), task, ...down])
    expect([finding, ...others].map((each) => each?.kind)).toEqual(['broker-down', 'task-failed', 'disk-fills'])
  })

  it.each([
    ['old', { takenMs: NOW - 40_000 }, null, 'No problem was found 40 s ago.'],
    [
      'incomplete',
      { unknown: 'The state of some partitions is unknown.' },
      null,
      'The state of some partitions is unknown.',
    ],
    ['not renewed', {}, { sinceMs: NOW, message: '' }, 'The state of the cluster has been unknown since 14:32:00 UTC.'],
  ])('calls nothing healthy or available if its facts are %s', (_, change, problem, sentence) => {
    expect(overview([], change, problem)).toMatchObject({ sentence, isHealthy: false })
    expect(overview([expiryFinding(expiry, NOW)], change, problem).sentence).not.toContain('available')
  })

  it('summarizes many findings of a kind in one sentence', () => {
    const single = (name: string): Finding => ({
      kind: 'one-replica',
      severity: 'warning',
      message: `Topic ${name} has only one replica.`,
      brief: 'one replica',
      fix: null,
      subject: { type: 'topic', name },
      sinceMs: null,
      dueMs: null,
    })
    const names = ['a', 'b', 'c', 'd', 'e', 'f']
    expect(overview(names.map(single))).toMatchObject({
      sentence:
        'All topics are available, but 6 topics have only one replica: a disk failure loses their records: a, b, c, d, e, ….',
      others: [],
    })
  })

  it('summarizes warnings and a problem of one kind as a problem, and names that first', () => {
    const behind = (name: string): Finding => ({
      kind: 'group-behind',
      severity: name === 'f' ? 'problem' : 'warning',
      message: '',
      brief: '',
      fix: `Start ${name}.`,
      subject: { type: 'group', name },
      sinceMs: null,
      dueMs: null,
    })
    expect(mergeFindings(['a', 'b', 'c', 'd', 'e', 'f'].map(behind))).toMatchObject([
      { severity: 'problem', message: '6 groups are behind: f, a, b, c, d, ….', fix: 'Start f.' },
    ])
  })
})

describe('a broker', () => {
  it('that does not run is a problem, and nothing else is reported about it', () => {
    expect(diagnoseBroker(broker({ isRunning: false }), null, NOW)).toMatchObject([{ kind: 'broker-down' }])
  })

  it('whose disk another program fills does not blame a topic', () => {
    const [finding] = diagnoseBroker(broker(), { topic: 'idle', bytesPerHour: 3.5e6 }, NOW)
    expect(finding).toMatchObject({ kind: 'disk-fills', fix: expect.stringContaining('what else writes') as string })
    expect(JSON.stringify(finding)).not.toContain('idle')
  })

  it('with a disk that does not respond is not advised to free space or to restart', () => {
    const tracker = new BrokerTracker()
    const error = { code: ErrorCode.REQUEST_TIMED_OUT, message: 'timed out' }
    tracker.recordDirectories([{ path: '/d', error, totalBytes: null, usableBytes: null } as never], NOW)
    expect(diagnoseBroker(broker({ fullAtMs: null, directories: tracker.directories }), null, NOW)).toMatchObject([
      { kind: 'disk-failed', brief: 'a disk does not respond', fix: 'Check the disk and its mount.' },
    ])
  })

  it('with a disk that is full, has failed or has little space is found', () => {
    const [directory] = broker().directories
    const kinds = (change: object) => {
      const changed = broker({ fullAtMs: null, directories: [{ ...(directory as object), ...change } as never] })
      return diagnoseBroker(changed, null, NOW).map(({ kind, message }) => `${kind}: ${message}`)
    }
    expect(kinds({ freeBytes: 0 })).toEqual([
      'disk-failed: The log directory /data of broker 3 is full and rejects writes.',
    ])
    expect(kinds({ error: 'KAFKA_STORAGE_ERROR' })).toEqual([expect.stringContaining('cannot be used')])
    expect(kinds({})).toEqual(['disk-low: The log directory /data of broker 3 has only 8 % of its space left.'])
    expect(kinds({ freeBytes: null, totalBytes: null })).toEqual([])
  })
})
