import type { Command } from 'commander'
import { asksToDecode, unsigned, withCluster, withConfirmation, withDecoding } from './options.ts'

export function addScheduled(program: Command): void {
  const scheduled = program.command('scheduled').description('list, show, cancel and release scheduled records')
  const load = () => import('../commands/records/scheduled.ts')
  const reading = (usage: string): Command =>
    withCluster(scheduled.command(usage)).option(
      '--timeout <duration>',
      'stop reading a schedule after this time',
      '5m',
    )
  withDecoding(reading('list [topic]'))
    .description('count the waiting records of all topics, or list those of one topic in the order of their delivery')
    .option('--limit <count>', 'list at most this many records; 0 lists all', unsigned, 20)
    .action(async (topic: string | undefined, given, command: Command) => {
      const options = { ...given, decode: asksToDecode(command) }
      return topic === undefined ? (await load()).listSchedules(options) : (await load()).listScheduled(topic, options)
    })
  withDecoding(reading('show <topic> <id>'))
    .description('print a waiting record with its due time, key, value and headers')
    .action(async (topic, id, options, command: Command) =>
      (await load()).showScheduled(topic, id, { ...options, decode: asksToDecode(command) }),
    )
  withConfirmation(reading('cancel <topic> <ids...>'))
    .description('cancel waiting records')
    .action(async (topic, ids, options) => (await load()).cancelScheduled(topic, ids, options))
  withConfirmation(reading('release <topic> [ids...]'))
    .description('make waiting records due now')
    .option('--all', 'release all records that wait for the topic, such as the retries in __retry.GROUP')
    .action(async (topic, ids, options) => (await load()).releaseScheduled(topic, ids, options))
}

export function addScheduler(program: Command): void {
  withCluster(program.command('scheduler <topics...>'))
    .description('deliver the scheduled records of topics on Apache Kafka; a name that ends with * is a prefix')
    .option('--listener <host:port>', 'serve /metrics and /livez at this address, without authentication')
    .action(async (topics, options) =>
      (await import('../commands/services/scheduler.ts')).runScheduler(topics, options),
    )
}
