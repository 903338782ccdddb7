import type { ClusterSnapshot } from '@millrace/diagnostics'
import { broker, finding, group, NOW_MS, partition, snapshot, topic } from './snapshot.ts'

const GB = 1e9
const KEPT = (days: number) => new Map([['retention.ms', String(days * 86_400_000)]])
const COMPACTED = new Map([['cleanup.policy', 'compact']])

const DISK = finding({
  kind: 'disk-fills',
  severity: 'problem',
  message: 'The disk of broker 3 will be full on Thursday at about 03:00.',
  brief: 'fills broker 3 on Thu 03:00',
  fix: 'Lower retention.ms or retention.bytes of large topics.',
  subject: { type: 'broker', name: '3' },
  dueMs: NOW_MS + 12.5 * 3_600_000,
})
const STANDS = finding({
  kind: 'group-stands-still',
  severity: 'problem',
  message: 'Group billing is 33 min behind: it stops at offset 80 of partition 9 of orders.',
  brief: 'is stuck at one record',
  subject: { type: 'group', name: 'billing', topic: 'orders', partition: 9, offset: 80, isCause: true },
  sinceMs: NOW_MS - 33 * 60_000,
})
const SINGLE = finding({ subject: { type: 'topic', name: 'promo-codes' } })

/** Returns a snapshot of the sample shop, with `sellers` additional small topics. */
export function shop(sellers = 9_003): ClusterSnapshot {
  return snapshot({
    brokers: [
      broker(1, { rack: 'a' }),
      broker(2, { rack: 'b', usedBytes: 634 * GB, replicasBehind: 2 }),
      broker(3, { rack: 'c', usedBytes: 912 * GB, growthBytesPerHour: 7 * GB, fullAtMs: NOW_MS + 12.5 * 3_600_000 }),
    ],
    findings: [DISK, STANDS, SINGLE],
    topics: [
      topic('orders', {
        partitions: Array.from({ length: 12 }, (_, at) => partition(at, at === 6 ? { isr: [1, 3] } : {})),
        bytesOnDisks: 335 * GB,
        settings: KEPT(30),
        groups: ['billing', 'fraud', 'revenue'],
      }),
      topic('page-views', {
        bytesOnDisks: 1_161 * GB,
        writtenPerSecond: 2.8e6,
        settings: new Map([...KEPT(7), ['compression.type', 'uncompressed']]),
        groups: ['archive'],
        risk: DISK,
      }),
      topic('promo-codes', {
        partitions: [partition(0, { replicas: [2], isr: [2] })],
        settings: COMPACTED,
        risk: SINGLE,
      }),
      ...Array.from({ length: sellers }, (_, at) =>
        topic(`seller.${10_001 + at}.stock`, {
          bytesOnDisks: (at % 13) * 0.1 * GB,
          partitions: [0, 1, 2, 3].map((number) => partition(number)),
          settings: COMPACTED,
          groups: ['stock'],
        }),
      ),
    ],
    groups: [
      group('billing', { unread: 6_060, behindMs: 33 * 60_000 + 29_000, because: 'is stuck at one record' }),
      group('fraud', { unread: 1_966, behindMs: 48_000, because: 'reads in batches' }),
      group('revenue'),
    ],
  })
}
