import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const SERVICE = join(import.meta.dirname, '../../src/faults/service-bugs/millrace-service.ts')
const LIBRARY_CHECK = `import { checkService } from '@millrace/testing'
const orders = [1, 2, 3].map((id) => ({ key: 'ann', value: { id } }))
const command = [process.execPath, '.checked/service.mts']
const report = await checkService({ command, inputs: { orders }, outputs: ['invoices'], scenarios: ['kill-before-output'] })
process.stdout.write(report.verdict)`

/** Defines a test of `millrace chaos service` and `checkService`, in a project that has installed the tarballs. */
export function testPackedServiceCheck(install: () => Promise<string>, timeout: number): void {
  it('finds a bug with the command, and passes the correct service with the library', { timeout }, async () => {
    const cwd = await install()
    // Use a hidden directory, because other tests compile every other file in the project.
    mkdirSync(join(cwd, '.checked'))
    const node = (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd })
    writeFileSync(join(cwd, '.checked/service.mts'), readFileSync(SERVICE))
    writeFileSync(join(cwd, 'orders.txt'), [1, 2, 3].map((id) => `ann {"id":${id}}\n`).join(''))
    const options = [
      '--input',
      'orders=orders.txt',
      '-K',
      ' ',
      '--output',
      'invoices',
      '--scenario',
      'kill-before-output',
      '--out',
      'check',
    ]
    const service = ['env', 'BUG=send-not-awaited', process.execPath, '.checked/service.mts']
    await expect(
      node('node_modules/.bin/millrace', 'chaos', 'service', ...options, '--', ...service),
    ).rejects.toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/lost +invoices: key "ann" {"order":2}/) as string,
    })
    expect(readFileSync(join(cwd, 'check/report.html'), 'utf8')).toContain('1 lost record')
    expect((await node('--input-type=module', '-e', LIBRARY_CHECK)).stdout).toBe('passed')
  })
}
