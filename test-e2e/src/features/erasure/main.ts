// Erases a person from three nodes, two workers and a bucket, and searches every file, also after the restore of an
// earlier restore point. Can also measure the erasure of a large topic.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { exitWith, program } from '../../harness/program.ts'
import { searchAfterErasure } from './search.ts'
import { measureErasure } from './speed.ts'

const cli = program(
  `npm run e2e -- erasure [options]

  --recover         instead of the restore, recovers from one node whose metadata log lacks the erasure
  --megabytes N     instead erases 1,000 keys from a topic of this size on one node, and fails unless that takes one
                    pass and at most doubles a small producer's p99; needs Linux
  --data DIRECTORY  on the disk to measure (default: the temporary directory)`,
  { recover: false, megabytes: null, data: tmpdir() },
)
const directory = mkdtempSync(join(cli.values.data, 'millrace-erasure-'))
process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }))
mkdirSync(join(directory, 'bucket'))
const say = (text: string): void => cli.say(text)

await exitWith(
  cli.values.megabytes === undefined
    ? searchAfterErasure(directory, { isRecovering: cli.values.recover }, say)
    : measureErasure(directory, cli.whole('megabytes', 1), say),
)
