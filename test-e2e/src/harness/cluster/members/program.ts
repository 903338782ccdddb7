// Runs a group member in a separate process.
import type { Join, MemberClient, MemberOptions, MemberReport } from './member.ts'
import { ReadingsWriter } from './readings.ts'

const options = JSON.parse(process.argv[2] ?? '{}') as MemberOptions
const readings = new ReadingsWriter(options.file)

/** Sends a message to the test process, unless it has exited. */
function send(report: MemberReport): void {
  if (process.connected) process.send?.(report)
}

function failed(error: unknown): void {
  send({ kind: 'failed', error: describe(error) })
}

/** Formats an error together with its causes and nested errors, because client libraries wrap the broker's error. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const { cause, errors = [] } = error as { readonly cause?: unknown; readonly errors?: readonly unknown[] }
  const inner = [...errors, ...(cause === undefined ? [] : [cause])].map(describe)
  return [error.message, ...inner].join(': ')
}

process.on('disconnect', () => process.exit(0))
process.on('uncaughtException', failed)
process.on('unhandledRejection', failed)

/** The join function for each client. They are imported lazily, so that a member starts quickly. */
const JOINS: Readonly<Record<MemberClient, () => Promise<Join>>> = {
  kafkajs: async () => (await import('./kafkajs.ts')).joinByKafkaJs.bind(null, 'kafkajs'),
  'millrace-kafkajs': async () => (await import('./kafkajs.ts')).joinByKafkaJs.bind(null, '@millrace/kafkajs'),
  platformatic: async () => (await import('./platformatic.ts')).joinByPlatformatic,
  millrace: async () => (await import('./millrace.ts')).joinByMillrace,
  'millrace-classic': async () => (await import('./millrace.ts')).joinByMillraceClassic,
}
const join = await JOINS[options.client]()
const leave = await join(options, { read: (reading) => readings.add(reading), send, failed })
send({ kind: 'started' })
process.on('message', () => {
  void leave()
    .catch(failed)
    .finally(() => process.exit(0))
})
