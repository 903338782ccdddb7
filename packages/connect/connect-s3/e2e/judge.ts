import { execFile, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { TEST_CACHE } from '@millrace/test-servers'

const run = promisify(execFile)
const PACKAGES = ['pyarrow', 'fastavro', 'duckdb', 'cramjam', 'pytz']
const DIRECTORY = join(TEST_CACHE, 'file-judge')
const PROGRAM = join(import.meta.dirname, 'judge.py')

/** Whether this machine can install the Python packages that read the files. */
export const HAS_PYTHON = spawnSync('python3', ['-c', 'import ensurepip, venv']).status === 0
if (!HAS_PYTHON)
  process.stdout.write(
    'Skipping tests that need pyarrow, duckdb and fastavro. To get them, install python3 and python3-venv.\n',
  )

/** Installs the Python packages that read the files, if they are missing. */
export async function installJudge(): Promise<void> {
  if (existsSync(join(DIRECTORY, 'ready'))) return
  await run('python3', ['-m', 'venv', DIRECTORY])
  await run(join(DIRECTORY, 'bin', 'pip'), ['install', '--quiet', '--only-binary', ':all:', ...PACKAGES])
  writeFileSync(join(DIRECTORY, 'ready'), '')
}

/** Reads a file with pyarrow, duckdb or fastavro, and returns the results by tool name. */
export async function judge(name: string, file: Buffer): Promise<Readonly<Record<string, unknown>>> {
  const directory = mkdtempSync(join(tmpdir(), 'judge-'))
  try {
    const path = join(directory, name)
    writeFileSync(path, file)
    const { stdout } = await run(join(DIRECTORY, 'bin', 'python'), [PROGRAM, path], {
      env: { ...process.env, TZ: 'UTC' },
    })
    return JSON.parse(stdout) as Record<string, unknown>
  } finally {
    rmSync(directory, { recursive: true })
  }
}
