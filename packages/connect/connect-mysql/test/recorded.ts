import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { payloadEvents } from '../src/binlog/compression.ts'
import { type BinlogEvent, EventDecoder } from '../src/binlog/events.ts'

/** Returns raw binlog events that were recorded from a real server. */
export function recorded(name: 'mysql-9' | 'mariadb-10.11'): readonly Buffer[] {
  const text = readFileSync(join(import.meta.dirname, 'recorded', `${name}.txt`), 'utf8')
  return text
    .trim()
    .split('\n')
    .map((line) => Buffer.from(line, 'base64'))
}

/** Decodes the recorded events, including those inside compressed transactions. */
export async function decoded(name: Parameters<typeof recorded>[0]): Promise<readonly BinlogEvent[]> {
  const decoder = new EventDecoder(true)
  const events: BinlogEvent[] = []
  for (const bytes of recorded(name)) {
    const event = decoder.read(bytes)
    events.push(event)
    if (event.data.kind === 'compressed')
      for await (const inner of payloadEvents(event.data.bytes)) events.push(decoder.readInner(inner))
  }
  return events
}
