# The Vedette image. On Kubernetes, it runs the supervisor and prepares every pod (docs/guides/kubernetes.md). Its entrypoint is
# the supervisor for clusters that run with Docker Compose alone (docs/guides/docker.md):
#
#   docker build -t vedette-supervisor:local .
#   docker compose --profile supervisor up -d

FROM node:26.15.1-bookworm-slim AS build
WORKDIR /vedette
COPY package.json package-lock.json ./
RUN npm ci --include=dev --ignore-scripts --no-audit --no-fund
COPY . .
RUN node scripts/build.mjs --force

FROM node:26.15.1-bookworm-slim
COPY --from=build /vedette/package.json /vedette/package.json
COPY --from=build /vedette/dist /vedette/dist
COPY --from=build /vedette/assets /vedette/assets
RUN mkdir /cluster /state && chown node:node /state && ln -s /vedette/dist/vedette.js /usr/local/bin/vedette
# Keeps SIGUSR1 from opening the inspector; see src/base/node-options.ts.
ENV NODE_OPTIONS=--disable-sigusr1
USER node
WORKDIR /cluster
VOLUME /state
ENTRYPOINT ["node", "--max-old-space-size=48", "--max-semi-space-size=1", "/vedette/dist/supervisor.js", "--watch-only"]
