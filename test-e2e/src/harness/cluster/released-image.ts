import { execFile } from 'node:child_process'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { releasedFile } from './released-program.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const BUILD = 'docker image inspect "$2" || git archive --add-file "$0" "$1" | docker build -t "$2" -'

/** Builds a release's image unless it exists. It gets the present base image, which `npm run setup` provides. */
export async function buildReleasedImage(release: string, image: string): Promise<void> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'millrace-image-'))
  const [base = ''] = /^FROM \S+/m.exec(readFileSync(join(ROOT, 'deploy/Dockerfile'), 'utf8')) ?? []
  const dockerfile = join(directory.path, 'Dockerfile')
  writeFileSync(dockerfile, releasedFile(release, 'deploy/Dockerfile').replaceAll(/^FROM \S+/gm, base))
  await promisify(execFile)('sh', ['-c', BUILD, dockerfile, release, image], { cwd: ROOT, maxBuffer: 1 << 26 })
}
