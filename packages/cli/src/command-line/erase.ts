import { type Command, Option } from 'commander'
import { collect, registryOption, withCluster, withConfirmation } from './options.ts'

export function addErase(program: Command): void {
  withCluster(withConfirmation(program.command('erase')))
    .description('remove all records with some keys from topics, the bucket and streams applications')
    .option('--topic <name>', 'topic to erase from, with its retry and schedule topics; may be repeated', collect)
    .option('--key <key>', 'key as text or JSON, in any encoding that the topic has; may be repeated', collect)
    .option('--prefix <text>', 'all text keys that begin with this; may be repeated', collect)
    .option('--keys-from <file>', 'read keys from this file, one per line')
    .option('--hex', 'the keys and prefixes are bytes in hexadecimal')
    .option('--dead-letter-topic <name>', "also erase the topics' dead letters in this one; may be repeated", collect)
    .addOption(
      new Option(
        '--application <name>',
        'also erase the state and outputs of a running streams application; may be repeated',
      )
        .argParser(collect)
        .conflicts(['exact', 'wait']),
    )
    .option('--step <name>', 'stateful step of the application that has the keys from keyBy; may be repeated', collect)
    .addOption(
      new Option('--exact', 'erase only these bytes from only these topics, without a search').conflicts(
        'deadLetterTopic',
      ),
    )
    .option('--no-wait', 'exit once the erasures are recorded, instead of waiting for the receipt')
    .addOption(
      new Option('--status [id...]', 'show these erasures, or all that the cluster remembers').conflicts([
        'topic',
        'key',
        'prefix',
        'keysFrom',
        'application',
      ]),
    )
    .addOption(registryOption())
    .action(async (options) => (await import('../commands/records/erase.ts')).erase(options))
}
