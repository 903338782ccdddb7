import { type Command, Option } from 'commander'
import { parseSize } from '../byte-sizes.ts'
import { collectIntegers, registryOption, unsigned, withCluster } from './options.ts'

const DECODERS = ['avro', 'protobuf', 'json-schema', 'json', 'text', 'hex']
const POSITION_HELP = 'offset:N, or a time such as 2026-01-31T12:00:00Z'

export function addQuery(program: Command): void {
  withCluster(program.command('query <statement>'))
    .description('run a SQL query on topics, by default on all their records')
    .addOption(
      new Option('--since <duration>', 'read only recent records, such as the last 10m, 2h or 1d').conflicts('from'),
    )
    .option('-f, --from <where>', `start position: earliest, ${POSITION_HELP}`)
    .option('--to <where>', `end position, exclusive: ${POSITION_HELP}`)
    .option('-p, --partition <number>', 'read only this partition; may be repeated', collectIntegers)
    .option(
      '--limit <count>',
      'maximum records to read per topic: the first after --from, otherwise the last',
      unsigned,
    )
    .option('--skip-undecodable', 'treat keys and values that cannot be decoded as null, instead of failing')
    .option('--max-bytes <size>', 'maximum bytes to read per topic before the query fails (default: 1GB)', parseSize)
    .option('--max-time <duration>', 'query timeout', '10m')
    .addOption(
      new Option('--follow', 'run the query continuously on new records; filters only').conflicts(['to', 'limit']),
    )
    .addOption(new Option('--csv', 'print CSV').conflicts('json'))
    .addOption(
      new Option('--value-format <format>', 'format of all values (default: detected per record)').choices(DECODERS),
    )
    .addOption(new Option('--key-format <format>', 'like --value-format, for keys').choices(DECODERS))
    .option('--bytes-with-length', 'read the Avro schema "bytes" with a length prefix')
    .addOption(registryOption())
    .addHelpText('after', HELP)
    .action(async (statement, options) => (await import('../commands/records/query.ts')).query(statement, options))
}

const HELP = `
A topic is a table with the columns partition, offset, time, key, value, headers and error.

  millrace query "select value->>'status' as status, count(*) from orders group by 1" --since 10m
  millrace query "select * from \\"page-views\\" where key = 'c-20417'"`
