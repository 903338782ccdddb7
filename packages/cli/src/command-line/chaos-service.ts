import { type Command, Option } from 'commander'
import { collect, unsigned } from './options.ts'

export function addChaosService(chaos: Command): void {
  chaos
    .enablePositionalOptions()
    .command('service')
    .description(
      'check whether your own service loses, doubles or reorders records when it fails; exit code 1 if it does, 3 if the check is inconclusive',
    )
    .usage('(--input <topic=file> | --drive <command>) [options] -- <command...>')
    .argument('<command...>', 'command that runs the service; it gets the address of the broker in KAFKA_BROKERS')
    .option(
      '--input <topic=file>',
      'topic that the service consumes, and a file with one record per line; may be repeated',
      collect,
    )
    .option('--drive <command>', "shell command that sends request number MILLRACE_STEP to the service's own API")
    .option('--output <topic,...>', 'topics that the service writes; may be repeated', collect)
    .option('--effects <command>', 'shell command that prints the effects outside Kafka, one per line')
    .option('--reset <command>', 'shell command that clears the effects and stored state before each run')
    .addOption(
      new Option('--guarantee <kind>', 'whether the output may have duplicates (default: at-least-once)').choices([
        'at-least-once',
        'exactly-once',
      ]),
    )
    .option('--ignore <field>', 'field, header or /pattern/ that may differ between runs; may be repeated', collect)
    .option('--scenario <name,...>', 'run only these scenarios, and fail if one is not exercised', collect)
    .option('--key-field <name>', 'field of each JSON input line that is also its key')
    .addOption(
      new Option(
        '-K, --key-separator <text>',
        'separator between key and value in each input line; \\t is a tab',
      ).conflicts('keyField'),
    )
    .addOption(
      new Option(
        '--input-format <format>',
        'whether input lines are values, or records as from consume --json (default: detected)',
      )
        .choices(['values', 'records'])
        .conflicts(['keyField', 'keySeparator']),
    )
    .option('--table <topic=file>', 'lookup topic that is filled before the service starts; may be repeated', collect)
    .option('--apply <file>', 'cluster file with the topics and schemas to create')
    .option('--partitions <count>', 'number of partitions of all other topics (default: 2)', unsigned)
    .option('--registry', 'start a schema registry at SCHEMA_REGISTRY_URL, even if --apply has no schemas')
    .option('--port <number>', 'port of the broker on 127.0.0.1, for a service with a fixed address', unsigned)
    .option('--timeout <duration>', 'time that the service gets for each step, such as starting (default: 60s)')
    .option('--settle <duration>', 'time that results may take after their input is committed (default: 1s)')
    .option('-o, --out <directory>', 'directory for the report')
    .option('--json', 'print the result as one line of JSON')
    .action(async (command, options) =>
      (await import('../commands/checks/chaos-service.ts')).chaosService(command, options),
    )
}
