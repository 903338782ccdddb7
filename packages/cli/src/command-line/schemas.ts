import type { Command } from 'commander'
import { collect, commandConfigOption, registryOption, unsigned, withConfirmation } from './options.ts'

/** Options of the commands that call a schema registry. */
function withRegistry(command: Command): Command {
  return command
    .addOption(registryOption())
    .addOption(commandConfigOption('properties file with schema.registry.url, basic.auth.user.info=USER:PASSWORD, …'))
    .option('--json', 'print JSON, one value per line')
}

export function addSchema(program: Command): void {
  const schema = program
    .command('schema')
    .description('list, show, register, check and delete schemas in a schema registry, and generate types')
  const load = () => import('../commands/schemas/schema.ts')
  withRegistry(schema.command('list'))
    .description('list subjects with their latest schema')
    .action(async (options) => (await load()).listSchemas(options))
  withRegistry(schema.command('show [subject]'))
    .description('print a schema, by default the latest version of a subject')
    .option('--version <number>', 'version of the subject', unsigned)
    .option('--id <number>', 'schema id, as found in the first bytes of a record', unsigned)
    .action(async (subject, options) => (await load()).showSchema(subject, options))
  withFiles(withRegistry(schema.command('register <subject> [files...]')))
    .description('register a schema file, or every schema in a directory with its file name as the subject')
    .action(async (subject, files, options) => (await load()).registerSchemas(subject, files, options))
  withFiles(withRegistry(schema.command('check <subject> [files...]')))
    .description('check the compatibility of a schema, or of every schema in a directory; exit code 1 if incompatible')
    .action(async (subject, files, options) =>
      (await import('../commands/schemas/schema-check.ts')).checkSchemas(subject, files, options),
    )
  withRegistry(schema.command('types [subjects...]'))
    .description('generate TypeScript types for the values of the given subjects (default: all)')
    .option('-o, --output <file>', 'output file (default: standard output)')
    .option('--latest', 'describe only the latest version, instead of the records of all versions')
    .action(async (subjects, options) =>
      (await import('../commands/schemas/schema-types.ts')).writeSchemaTypes(subjects, options),
    )
  withRegistry(withConfirmation(schema.command('delete <subject>')))
    .description('soft-delete a subject; its records remain readable')
    .option('--version <number>', 'delete only this version', unsigned)
    .option('--permanent', 'delete permanently; its records can no longer be decoded')
    .option('--if-exists', 'do not fail if the subject or version does not exist')
    .action(async (subject, options) => (await load()).deleteSchema(subject, options))
}

function withFiles(command: Command): Command {
  return command
    .usage(`[options] <subject> <files...>\n       millrace schema ${command.name()} [options] <directory>`)
    .option('--type <type>', 'avro, protobuf or json-schema (default: from the extension .avsc, .proto or .json)')
    .option(
      '-r, --reference <name=subject:version>',
      'schema reference, under the name that this schema uses for it; may be repeated',
      collect,
    )
}
