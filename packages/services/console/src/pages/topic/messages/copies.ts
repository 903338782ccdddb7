import { commandText, formatAddress, isoTime, namedCommand } from '@millrace/base'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { type DecodedPart, type DecodedRecord, textOrBytes } from '@millrace/query'
import { compactJson, shownValue } from './json-text.ts'

/**
 * The formats for copying a record to the clipboard: a `millrace` or `kcat` command that reads the record, or the
 * record itself as JSON.
 */
export const COPIES = {
  millrace: { name: 'millrace', text: millrace },
  kcat: { name: 'kcat', text: kcat },
  json: { name: 'JSON', text: json },
} as const

export type CopyName = keyof typeof COPIES

function millrace({ topic, partition, offset }: DecodedRecord, cluster: ClusterSnapshot): string {
  return namedCommand('consume', topic, `-b ${bootstrapServers(cluster)} -p ${partition} --from offset:${offset} -c 1`)
}

function kcat({ topic, partition, offset }: DecodedRecord, cluster: ClusterSnapshot): string {
  return `kcat -C -b ${bootstrapServers(cluster)} -t ${commandText(topic)} -p ${partition} -o ${offset} -c 1`
}

function json({ partition, offset, timestamp, key, value, headers, decoded }: DecodedRecord): string {
  return compactJson({
    partition,
    offset,
    time: isoTime(timestamp),
    key: copied(decoded.key, key),
    value: copied(decoded.value, value),
    headers: headers.map((header) => ({ key: header.key, value: header.value && textOrBytes(header.value) })),
  })
}

/**
 * Returns a key or value for copying. Binary or undecodable data is copied as bytes, so that it cannot be mistaken for
 * text or null.
 */
function copied(part: DecodedPart | null, bytes: Uint8Array | null): unknown {
  return part === null || part.error !== null || part.decoder === 'hex' ? bytes : shownValue(part)
}

/** Returns the bootstrap address for the commands, or a placeholder if the user may not see the brokers. */
export function bootstrapServers({ brokers }: ClusterSnapshot): string {
  const broker = brokers.find(({ isRunning }) => isRunning)
  if (broker === undefined) return 'HOST:9092'
  return commandText(formatAddress(broker))
}
