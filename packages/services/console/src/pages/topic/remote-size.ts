import { sizeText } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'

/** The sum over a topic's partitions; null without tiered storage. */
export function sumRemoteBytes({ partitions }: TopicState, of: 'bytes' | 'pendingBytes' = 'bytes'): number | null {
  if (partitions.every(({ remote }) => remote === undefined)) return null
  return partitions.reduce((sum, { remote }) => sum + (remote?.[of] ?? 0), 0)
}

/** `3 GB remote`, or `3 GB remote, 1 GB to upload (75% done)`; null without tiered storage. */
export function remoteText(topic: TopicState): string | null {
  const [bytes, pending] = [sumRemoteBytes(topic), sumRemoteBytes(topic, 'pendingBytes') ?? 0]
  if (bytes === null) return null
  const progress = `, ${sizeText(pending)} to upload (${Math.floor((100 * bytes) / (bytes + pending))}% done)`
  return `${sizeText(bytes)} remote${pending === 0 ? '' : progress}`
}
