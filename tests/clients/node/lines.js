// lines -- what the Node clients of the matrix share: commands come as lines, a method obeys each.
// docs/development/testing.md says what the lines mean.
import { createInterface } from 'node:readline'

const KEYS = 24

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
