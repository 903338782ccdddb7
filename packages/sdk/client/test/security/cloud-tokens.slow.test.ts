// These tests pass explicit credentials, because the cloud libraries' defaults would query a metadata server.
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { awsMskIam, googleManagedKafka } from '../../src/index.ts'
import { PROCESS } from '../../src/process-world.ts'
import type { CustomSasl } from '../../src/security/custom-sasl.ts'
import type { ClientTimer } from '../../src/world.ts'

const KEY = { accessKeyId: 'key', secretAccessKey: 'secret' }
const region = 'eu-west-1'

async function tokenOf({ custom }: CustomSasl): Promise<string> {
  const { value } = await custom.exchange({ host: '127.0.0.1', port: 9092 }).next()
  return /auth=Bearer ([\w.-]+)/.exec((value as Buffer).toString())?.[1] ?? ''
}

/** Returns a function that fires the running intervals. */
function manualIntervals(): () => void {
  const running = new Set<() => void>()
  const every = vi.spyOn(PROCESS, 'every').mockImplementation((_ms, run) => {
    const timer: ClientTimer = { cancel: () => void running.delete(run), unref: () => timer }
    running.add(run)
    return timer
  })
  onTestFinished(() => every.mockRestore())
  return () => running.forEach((run) => run())
}

function temporaryFile(content: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-cloud-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, 'file'), content)
  return join(directory, 'file')
}

it.each(['function', 'profile'])(
  'an IAM token lasts whole seconds if the credentials of a %s end soon',
  async (source) => {
    vi.useFakeTimers({ toFake: ['Date'] })
    onTestFinished(() => void vi.useRealTimers().unstubAllEnvs())
    const expiration = new Date(Date.now() + 600_250)
    const output = JSON.stringify({ Version: 1, AccessKeyId: 'key', SecretAccessKey: 'secret', Expiration: expiration })
    const script = temporaryFile(`console.log('${output}')`)
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true')
    vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', temporaryFile(''))
    vi.stubEnv(
      'AWS_CONFIG_FILE',
      temporaryFile(`[profile shop]\ncredential_process = "${process.execPath}" "${script}"`),
    )
    const options = source === 'profile' ? { profile: 'shop' } : { credentials: async () => ({ ...KEY, expiration }) }
    const url = new URL(Buffer.from(await tokenOf(awsMskIam({ region, ...options })), 'base64url').toString())
    expect(url.searchParams.get('X-Amz-Expires')).toBe('900')
  },
)

it('a credential provider that never returns fails one login, and the next calls it again', async () => {
  const tick = manualIntervals()
  let calls = 0
  const sasl = awsMskIam({ region, credentials: () => new Promise((resolve) => ++calls > 3 && resolve(KEY)) })
  const first = tokenOf(sasl)
  for (let round = 0; round < 3; round++) tick()
  await expect(first).rejects.toMatchObject({ retriable: true, message: expect.stringContaining('no response within') })
  expect(await tokenOf(sasl)).not.toBe('')
})

it('logins that wait for an unanswered request to Google share one retry', async () => {
  const tick = manualIntervals()
  let requests = 0
  const service = createServer((_, response) => {
    if (++requests === 1) tick()
    else response.setHeader('content-type', 'application/json').end('{"access_token":"access","expires_in":3600}')
  })
  await once(service.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => service.close().closeAllConnections())
  const account = {
    type: 'external_account',
    audience: 'test',
    subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
    credential_source: { file: temporaryFile('subject') },
    token_url: `http://127.0.0.1:${(service.address() as AddressInfo).port}`,
  }
  const sasl = googleManagedKafka({
    keyFile: temporaryFile(JSON.stringify(account)),
    principal: 'billing@shop.example',
  })
  await Promise.all([tokenOf(sasl), tokenOf(sasl)])
  await tokenOf(sasl)
  expect(requests).toBe(2)
})
