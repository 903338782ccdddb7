import { rawNumber, VERSION } from '@millrace/base'
import { type FileHandle, open } from 'node:fs/promises'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { SinkConnector, SinkContext, SinkTask } from '../connector.ts'
import type { SinkRecord } from '../record.ts'

const CONFIG = {
  file: {
    type: 'STRING',
    default: null,
    importance: 'HIGH',
    doc: 'The file that gets a line for each record. Without it they go to standard output.',
  },
} as const satisfies ConfigKeys

/** Appends the value of each record to a text file. Strings are written unchanged, and other values as JSON. */
export const fileSink: SinkConnector<typeof CONFIG> = {
  kind: 'sink',
  name: 'file-sink',
  aliases: ['FileStreamSink', 'FileStreamSinkConnector', 'org.apache.kafka.connect.file.FileStreamSinkConnector'],
  version: VERSION,
  config: CONFIG,
  createTask: () => new FileSinkTask(),
}

class FileSinkTask implements SinkTask<ConfigOf<typeof CONFIG>> {
  private file: FileHandle | null = null

  async start({ config }: SinkContext<ConfigOf<typeof CONFIG>>): Promise<void> {
    if (config.file !== null) this.file = await open(config.file, 'a')
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const text = records.map(({ value }) => `${formatLine(value.value)}\n`).join('')
    if (this.file === null) return void process.stdout.write(text)
    await this.file.appendFile(text)
    await this.file.datasync()
  }

  async stop(): Promise<void> {
    await this.file?.close()
  }
}

function formatLine(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value, losslessReplacer)
}

/** A JSON replacer that preserves 64-bit integers and the entries of a `Map`. */
function losslessReplacer(_: string, value: unknown): unknown {
  if (value instanceof Map) return Object.fromEntries(value as Map<string, unknown>)
  return typeof value === 'bigint' ? rawNumber(value) : value
}
