// lines -- what the Node clients of the matrix share: commands come as lines, a method obeys each.
// docs/development/testing.md says what the lines mean.
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'

const KEYS = 24

// What tests/clients/security asks for; nothing in other runs. The secret is a password or a token.
export function security () {
  const { SECURITY_MECHANISM: mechanism, SECURITY_USER: username, SECURITY_SECRET: secret } = process.env
  if (!mechanism) return {}
  const file = name => readFileSync(process.env[name])
  const ca = file('SECURITY_CA')
  if (mechanism === 'mtls') return { tls: { ca, cert: file('SECURITY_CERT'), key: file('SECURITY_KEY') } }
  return { tls: { ca }, sasl: mechanism === 'OAUTHBEARER' ? { mechanism, token: secret } : { mechanism, username, password: secret } }
}

export function records (first, count) {
  return Array.from({ length: count }, (_, i) => ({ key: `k${(first + i) % KEYS}`, value: `v${first + i}`, first: `${first}` }))
}

export function got (partition, offset, time, key, value, first) {
  console.log(`got ${partition} ${offset} ${time} ${key} ${value} ${first}`)
}

export function committed (partition, offset) {
  console.log(`committed ${partition} ${offset}`)
}

// What was behind it, each once: a client that gave up tells the same of every try.
function causes (error) {
  return [...new Set([error.errors ?? [], error.cause ?? []].flat().flatMap(e => [e.message, ...causes(e)]))]
}

export async function serve (client) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...words] = line.split(' ')
    try {
      console.log(name in client ? `ok ${await client[name](...words) ?? ''}` : 'no')
    } catch (error) {
      console.log(`error ${error.name}: ${error.message} ${causes(error).join(', ')}`.replaceAll('\n', ' '))
    }
  }
  process.exit()
}
