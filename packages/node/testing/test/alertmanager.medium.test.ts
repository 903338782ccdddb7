// Runs deploy/alertmanager.sh with a stand-in for Alertmanager that prints its configuration.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'

const SCRIPT = join(import.meta.dirname, '../../../../deploy/alertmanager.sh')
const directory = mkdtempSync(join(tmpdir(), 'millrace-alertmanager-'))
writeFileSync(join(directory, 'alertmanager'), '#!/bin/sh\ncat "${1#--config.file=}"\n', { mode: 0o755 })
afterAll(() => rmSync(directory, { recursive: true }))

function start(ALERT_URL: string) {
  const env = { ALERT_URL, TMPDIR: directory, PATH: `${directory}:${process.env['PATH']}` }
  return spawnSync('sh', [SCRIPT], { env, encoding: 'utf8' })
}

const receiverOf = (url: string): unknown => (parse(start(url).stdout) as { receivers: unknown[] }).receivers[0]

describe.skipIf(process.platform === 'win32')('ALERT_URL', () => {
  it('names a webhook', () => {
    const url = "https://hooks.example/a?b=1&c='d'#e"
    expect(receiverOf(url)).toEqual({ name: 'operator', webhook_configs: [{ url }] })
  })

  it('names a mail server, whose password may have any character and is sent only over TLS', () => {
    const password = String.raw`p@s:s/'w"$(x)\n }`
    expect(receiverOf(`smtp://bot@example.com:${password}@mail.example:587/ops@example.com`)).toMatchObject({
      email_configs: [
        {
          to: 'ops@example.com',
          from: 'bot@example.com',
          smarthost: 'mail.example:587',
          require_tls: true,
          auth_username: 'bot@example.com',
          auth_password: password,
        },
      ],
    })
  })

  it('names a relay without a login', () => {
    expect(receiverOf('smtp://relay:25/ops@example.com')).toMatchObject({
      email_configs: [{ to: 'ops@example.com', smarthost: 'relay:25', require_tls: false }],
    })
  })

  it('may be empty, with a warning', () => {
    expect(start('')).toMatchObject({ status: 0, stderr: expect.stringContaining('nobody is notified') })
    expect(receiverOf('')).toEqual({ name: 'operator' })
  })

  it.each(['ops@example.com', 'smtp://relay/ops@example.com', 'smtp://relay:25'])('must not be %s', (url) => {
    expect(start(url)).toMatchObject({ status: 2, stdout: '', stderr: expect.stringContaining('ALERT_URL must be') })
  })
})
