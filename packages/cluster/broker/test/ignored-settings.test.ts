import { MemoryLogger } from '@millrace/runtime'
import { expect, test } from 'vitest'
import { MetadataDelta } from '../src/controller-link/metadata-delta.ts'
import { IgnoredSettings } from '../src/ignored-settings.ts'
import { FakeImage } from '../../kafka-api/test/fake-image.ts'

test('a stored setting that is no longer valid is logged once, with the reason', () => {
  const [image, log] = [new FakeImage(), new MemoryLogger()]
  image.addTopic('t', [{}])
  image.set({ kind: 'broker', name: '' }, 'log.retention.ms', '0')
  image.set({ kind: 'broker', name: '1' }, 'log.roll.ms', '5')
  image.set({ kind: 'topic', name: 't' }, 'segment.ms', '0')
  const ignored = new IgnoredSettings(image, log, new Map())
  const changes = new MetadataDelta()
  changes.configs = true
  ignored.imageChanged(changes)
  changes.topicConfigs.add('t')
  ignored.imageChanged(changes)
  expect(log.lines.map(({ level, fields }) => [level, fields['resource'], fields['setting'], fields['value']])).toEqual(
    [
      ['warn', 'all brokers', 'log.retention.ms', '0'],
      ['warn', 'topic t', 'segment.ms', '0'],
    ],
  )
  expect(log.lines[0]?.fields['problem']).toContain('must be at least 1, or -1 for no limit')
})

test('a min.insync.replicas in the file of a node that is not the one of the cluster is logged with what to do', () => {
  const [image, log] = [new FakeImage(), new MemoryLogger()]
  const ignored = new IgnoredSettings(image, log, new Map([['min.insync.replicas', '2']]))
  const changes = new MetadataDelta()
  changes.configs = true
  for (const inUse of ['2', '1', '1']) {
    image.set({ kind: 'broker', name: '' }, 'min.insync.replicas', inUse)
    ignored.imageChanged(changes)
  }
  expect(log.lines.map(({ event }) => event)).toEqual([
    expect.stringMatching(
      /^min.insync.replicas=2 of this node has no effect, because the cluster has 1; .*kafka-configs/,
    ),
  ])
})

test('a stored setting that only Kafka honours is named once', () => {
  const [image, log] = [new FakeImage(), new MemoryLogger()]
  for (const name of ['a', 'b']) {
    image.addTopic(name, [{}])
    image.set({ kind: 'topic', name }, 'flush.ms', '1000')
  }
  image.set({ kind: 'broker', name: '' }, 'log.cleaner.threads', '2')
  image.set({ kind: 'broker', name: '' }, 'cordoned.log.dirs', '*')
  const changes = new MetadataDelta()
  changes.all = true
  new IgnoredSettings(image, log, new Map()).imageChanged(changes)
  expect(log.lines.map(({ event }) => event)).toEqual([
    'the stored broker setting log.cleaner.threads has no effect in Millrace',
    'the stored topic setting flush.ms has no effect in Millrace',
  ])
})
