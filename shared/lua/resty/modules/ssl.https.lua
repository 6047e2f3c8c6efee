return require "socket.http"
