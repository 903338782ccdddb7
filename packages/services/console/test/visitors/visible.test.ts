import type { InvalidRecordWriter } from '@millrace/base'
import { expect, test } from 'vitest'
import { CHANGES, PAGES } from '../../src/pages/pages.ts'
import { visibleHistory, visibleTo } from '../../src/visitors/visible.ts'
import { finding, group, NO_HISTORY, snapshot, topic } from '../snapshot.ts'
import { FORM_ROUTES, PAGE_ROUTES } from './routes.ts'

const names = ['a', 'b', 'c', 'd', 'secret']

const leaderless = (name: string) =>
  finding({
    kind: 'no-leader',
    severity: 'problem',
    message: `Partition 0 of topic ${name} has no leader.`,
    subject: { type: 'topic', name, partition: 0 },
  })

const standing = finding({
  kind: 'group-stands-still',
  severity: 'problem',
  message: 'Group billing is 9 min behind: the consumer of partition 0 of topic secret stops.',
  subject: { type: 'group', name: 'billing', topic: 'secret', partition: 0, offset: 7 },
})

/** A cluster with enough leaderless topics for their findings to be merged into one. */
const CLUSTER = snapshot({
  topics: names.map((name) => topic(name, { risk: leaderless(name) })),
  groups: [group('billing', { topics: ['a', 'secret'], risk: standing })],
  findings: [finding({ kind: 'no-leader', severity: 'problem', message: '5 topics: a, b, c, d, secret.' }), standing],
})

test('people see what is wrong with their topics, also if others have the same problem', () => {
  const rights = { topics: new Set(['a', 'b']), groups: new Set<string>(), seesCluster: false }
  expect(visibleTo(CLUSTER, rights).findings).toEqual([leaderless('a'), leaderless('b')])
})

test('nothing that people see names a topic that they may not see', () => {
  const rights = { topics: new Set(['a', 'b', 'c', 'd']), groups: new Set(['billing']), seesCluster: false }
  const seen = visibleTo(CLUSTER, rights)
  expect(seen.findings.map(({ message }) => message)).toEqual([
    '4 topics have partitions without a working leader, which cannot be written or read: a, b, c, d.',
  ])
  expect(JSON.stringify([...seen.topics, ...seen.groups, seen.findings])).not.toContain('secret')
})

test('users who may describe the cluster see its findings unchanged', () => {
  const rights = { topics: new Set(names), groups: new Set(['billing']), seesCluster: true }
  expect(visibleTo(CLUSTER, rights)).toMatchObject({ findings: CLUSTER.findings, gaps: CLUSTER.gaps })
})

test('a finding about a broker stays, without the topic that the user may not see', () => {
  const subject = { type: 'broker', name: '1', topic: 'secret' } as const
  const filling = finding({ kind: 'disk-fills', message: 'Topic secret grows.', brief: 'full today', subject })
  const rights = { topics: new Set(['a']), groups: new Set(['billing']), seesCluster: true }
  const { findings } = visibleTo({ ...CLUSTER, findings: [...CLUSTER.findings, filling] }, rights)
  expect(findings.map(({ kind }) => kind)).toEqual(['no-leader', 'disk-fills'])
  expect(JSON.stringify(findings)).not.toContain('secret')
})

test.each([
  [['a'], true, true],
  [['a'], false, false],
  [['b'], true, false],
])('the writers of invalid records need their topic and the cluster: %j, %j', (topics, seesCluster, isShown) => {
  const last = { topic: 'a', principal: 'User:ann' } as InvalidRecordWriter
  const whole = snapshot({
    topics: [topic('a', { invalidWrites: [{ last, records: 1 }] }), topic('b')],
    findings: [finding({ kind: 'invalid-records', message: 'From User:ann.', subject: { type: 'topic', name: 'a' } })],
  })
  const seen = visibleTo(whole, { topics: new Set(topics), groups: new Set(), seesCluster })
  const parts = [[...seen.topics], seen.findings]
  expect(parts.map((part) => JSON.stringify(part).includes('User:ann'))).toEqual([isShown, isShown])
})

test.each([
  [['a'], 0],
  [names, 60],
])('the history of a group needs all of its topics: %j', (topics, samples) => {
  const seen = visibleTo(CLUSTER, { topics: new Set(topics), groups: new Set(['billing']), seesCluster: true })
  expect(visibleHistory(NO_HISTORY, seen).offsetLag('billing').values).toHaveLength(samples)
})

test('the test with random ACLs knows every route', () => {
  expect(Object.keys(PAGE_ROUTES).toSorted()).toEqual(PAGES.map(({ path }) => path).toSorted())
  expect(Object.keys(FORM_ROUTES).toSorted()).toEqual(CHANGES.map(({ path }) => path).toSorted())
})
