import type { DeadLetterPosition } from '@millrace/client'
import { type Command, InvalidArgumentError } from 'commander'
import { asksToDecode, positive, unsigned, withCluster, withDecoding } from './options.ts'

export function addDeadLetters(program: Command): void {
  const deadLetters = program.command('dead-letters').description('list, show and send back dead letters')
  const load = () => import('../commands/records/dead-letters.ts')
  withFilters(deadLetters.command('list <topic>'))
    .description('count the dead letters in a topic by cause')
    .option('--origin <topic>', 'select the dead letters that were read from this topic')
    .action(async (topic, options) => (await load()).listDeadLetters(topic, options))
  const show = withFilters(deadLetters.command('show <topic>'))
    .description('print dead letters with their origin, error, key, value and headers')
    .option('--origin <topic>', 'select the dead letters that were read from this topic')
    .option('--limit <count>', 'print at most this many; 0 prints all', unsigned, 10)
  withDecoding(show).action(async (topic, options, command: Command) =>
    (await load()).showDeadLetters(topic, { ...options, decode: asksToDecode(command) }),
  )
  withFilters(deadLetters.command('send-back <topic>'))
    .description('send dead letters back to the topic they were read from, each exactly once')
    .requiredOption('--origin <topic>', 'the topic that gets its records back, as shown by list')
    .option('--dry-run', 'show what would be sent and which groups would receive it, and change nothing')
    .option('--all-groups', 'send even if several groups read the topic; all of them receive the records again')
    .option('--overwrite', 'in a compacted topic, also send records whose keys have newer values, and replace those')
    .option('--rate <records>', 'send at most this many records per second', positive)
    .action(async (topic, options) => (await load()).sendDeadLettersBack(topic, options))
}

function withFilters(command: Command): Command {
  return withCluster(command)
    .option('--cause <id|text>', 'select a cause by its id, or by text in the error')
    .option('--since <time>', 'select dead letters from this time on: 2026-01-31T12:00:00Z, or 2h for two hours ago')
    .option('--until <time>', 'select dead letters before this time')
    .option('--at <partition:offset>', 'select one dead letter', position)
    .option('--except <partition:offset>', 'exclude a dead letter; can be repeated', positions)
}

function position(text: string): DeadLetterPosition {
  const [, partition, offset] = /^(\d{1,9}):(\d{1,15})$/.exec(text) ?? []
  if (offset === undefined) throw new InvalidArgumentError('It must be a partition and an offset, such as 0:42.')
  return { partition: Number(partition), offset: Number(offset) }
}

function positions(text: string, before: readonly DeadLetterPosition[] = []): readonly DeadLetterPosition[] {
  return [...before, position(text)]
}
