// Takes and gives back locks with the npm packages redlock and ioredis, as it is
// told.
//
// USAGE    node worker.js
// INPUT    one JSON object a line: {id, op, nodes, client, name, ttl, handle}
//            op  open     a client of nodes, each HOST:PORT; id is its number
//                close    the client with that number
//                try      one attempt of client at name for ttl milliseconds
//                wait     attempts until one succeeds or a line says so
//                stop     ends the wait whose id is handle
//                extend   the lock with that handle, by ttl milliseconds
//                release  the lock with that handle
// OUTPUT   one JSON object a line, in any order: {id, …}
//            try, wait  {handle, at, until}: the lock, when it was had and when it
//                       ends, or {refused: true} if others have the name
//            extend     {until}
//            release    {at}: when it was asked for, also with an error
//            {error}    what went wrong
//          Times are strings of nanoseconds on the host's monotonic clock.
// ENDS     when its input does.
'use strict';

const readline = require('readline');
const Redis = require('ioredis');
const { default: Redlock, ResourceLockedError } = require('redlock');

// A node that is away counts as a no after this long, in milliseconds; both
// packages would wait for it for ever.
const nodeTimeout = 5000;

// connect resolves once the server answers. After that a dead server fails at once.
async function connect(address) {
  const [host, port] = address.split(':');
  const connection = new Redis({
    host, port: Number(port), commandTimeout: nodeTimeout, maxRetriesPerRequest: 0, lazyConnect: true, enableOfflineQueue: false,
  });
  connection.on('error', () => {}); // it votes against, which is all that matters
  await connection.connect();
  return connection;
}

const clients = new Map();
const locks = new Map();
const stopped = new Set();

const now = () => process.hrtime.bigint();
const until = (lock) => String(now() + BigInt(lock.expiration - Date.now()) * 1000000n);
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// taken tells whether a quorum said no because the name is taken.
async function taken(error) {
  for (const attempt of error.attempts || []) {
    const stats = await attempt;
    const votes = [...stats.votesAgainst.values()].filter((e) => e instanceof ResourceLockedError);
    if (votes.length >= stats.quorumSize) return true;
  }
  return false;
}

async function attempt(client, name, ttl) {
  const lock = await clients.get(client).acquire([name], ttl);
  const at = String(now());
  const handle = lock.value;
  locks.set(handle, lock);
  return { handle, at, until: until(lock) };
}

const operations = {
  async open({ id, nodes }) {
    // One attempt a call. Between attempts of one call redlock keeps the nodes that
    // it got, under the value that it tries again with: after a split vote it would
    // wait for itself.
    clients.set(id, new Redlock(await Promise.all(nodes.map(connect)), { retryCount: 0, driftFactor: 0.01 }));
    return {};
  },
  async close({ client }) {
    clients.get(client).clients.forEach((connection) => connection.disconnect());
    clients.delete(client);
    return {};
  },
  async try({ client, name, ttl }) {
    try {
      return await attempt(client, name, ttl);
    } catch (error) {
      if (await taken(error)) return { refused: true };
      throw error;
    }
  },
  async wait({ id, client, name, ttl }) {
    while (clients.has(client) && !stopped.has(id)) {
      try {
        return await attempt(client, name, ttl);
      } catch (error) {
        await sleep(5 + Math.random() * 10);
      }
    }
    return { refused: true };
  },
  async stop({ handle }) {
    stopped.add(Number(handle));
    return {};
  },
  async extend({ handle, ttl }) {
    const lock = await locks.get(handle).extend(ttl);
    locks.set(handle, lock);
    return { until: until(lock) };
  },
  async release({ handle }) {
    const at = String(now());
    try {
      await locks.get(handle).release();
      return { at };
    } catch (error) {
      return { at, error: String(error.message) };
    }
  },
};

const lines = readline.createInterface({ input: process.stdin });
lines.on('line', async (line) => {
  const request = JSON.parse(line);
  let reply;
  try {
    reply = await operations[request.op](request);
  } catch (error) {
    reply = { error: String(error.message) };
  }
  process.stdout.write(JSON.stringify({ id: request.id, ...reply }) + '\n');
});
lines.on('close', () => process.exit(0));
