import { join } from 'node:path'
import { checkService, freePorts, type ServiceCheckOptions, type ServiceReport } from '@millrace/testing'
import { query } from '../../../../examples/shop/src/run/database.ts'

export const WALLETS = {
  example: join(import.meta.dirname, '../../../../examples/shop/src/wallet.ts'),
  naive: join(import.meta.dirname, 'naive-wallet.ts'),
}

const DRIVE = String.raw`curl -fsS --noproxy '*' "127.0.0.1:$(printenv PORT_$MILLRACE_INSTANCE)/deposits" \
  -d "{\"id\":\"$MILLRACE_STEP\",\"account\":\"a$((MILLRACE_STEP % 4))\",\"cents\":$MILLRACE_STEP}"`

/** Checks a wallet for exactly-once delivery. The schema `public` of the database is dropped before each run. */
export async function checkWallet(
  wallet: keyof typeof WALLETS,
  url: string,
  options: Partial<ServiceCheckOptions> = {},
): Promise<ServiceReport> {
  const [first, second] = await freePorts(2)
  return checkService({
    command: `PORT=$(printenv PORT_$MILLRACE_INSTANCE) exec "${process.execPath}" "${WALLETS[wallet]}"`,
    env: { DATABASE_URL: url, HOST: '127.0.0.1', PORT_1: String(first), PORT_2: String(second) },
    inputs: {},
    drive: DRIVE,
    outputs: ['deposits'],
    guarantee: 'exactly-once',
    ignore: ['event-id'],
    reset: () => query(url, 'DROP SCHEMA public CASCADE; CREATE SCHEMA public'),
    ...(wallet === 'example' && { effects: () => query(url, 'SELECT * FROM balances') }),
    ...options,
  })
}
